/**
 * The rules for restarting and removing members. The fleet's planner follows them, and so do `ctl
 * rolling-restart` and `ctl member replace`. Each caller decides which members it considers
 * healthy.
 */
import { PRIORITY_DEFAULT } from "#base";
import { quorumSize } from "./quorum-size.ts";

/** The most replicas in a cluster. It is limited because the leader sends every write to each. */
export const REPLICAS_MAX = 9;

/**
 * How many of the other voters must be healthy before a voter is stopped or removed. A stopped
 * voter still counts toward the size of the quorum, and a removed one does not.
 */
export function othersNeeded(voters: number, change: "stop" | "remove"): number {
  return quorumSize(change === "stop" ? voters : voters - 1);
}

/**
 * A member's place in the restart order, lowest first: learners, then followers, then the leader.
 * The leader is last so that leadership moves only once.
 */
export function restartRank(role: { isVoter: boolean; isLeader: boolean }): number {
  return role.isLeader ? 2 : Number(role.isVoter);
}

/** What is known about a healthy voter that could take over from the leader. */
export interface SuccessorFacts {
  readonly priority: number | undefined;
  /** Whether the voter is about to be removed. As leader, it would soon need a successor itself. */
  readonly isLeaving?: boolean;
  /** Whether the voter has yet to restart. As leader, it would soon need a successor itself. */
  readonly isRestartDue?: boolean;
  /** The number of committed entries that the voter has not applied. */
  readonly lag?: number;
}

/** Picks the next leader for when the leader restarts or leaves. Ties go to the first candidate. */
export function chooseSuccessor<T>(
  candidates: readonly T[],
  factsOf: (candidate: T) => SuccessorFacts,
): T | undefined {
  return candidates.toSorted((a, b) => compareSuccessors(factsOf(a), factsOf(b)))[0];
}

function compareSuccessors(a: SuccessorFacts, b: SuccessorFacts): number {
  return (
    Number(a.isLeaving === true) - Number(b.isLeaving === true) ||
    Number(a.priority === 0) - Number(b.priority === 0) ||
    Number(a.isRestartDue === true) - Number(b.isRestartDue === true) ||
    (b.priority ?? PRIORITY_DEFAULT) - (a.priority ?? PRIORITY_DEFAULT) ||
    (a.lag ?? 0) - (b.lag ?? 0)
  );
}
