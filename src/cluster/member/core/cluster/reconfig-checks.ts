/**
 * Checks that run before a membership change is proposed, so that the change cannot cause a loss of
 * quorum. They implement --strict-reconfig-check (CL-02, CL-05), and check that a learner has
 * caught up (CL-08). Pure.
 */
import { formatId } from "#datadir";
import { Code, EtcdError, errors } from "#errors";
import { quorumSize } from "#quorum";
import type { ClusterMember } from "../common/types.ts";

/** A member counts as healthy once it has been connected for this long. */
export const HEALTHY_AFTER_MS = 5_000;
/** The fraction of the leader's log that a learner must have before it can be promoted. */
const READY_SHARE = 0.9;

export interface ReconfigView {
  readonly members: readonly ClusterMember[];
  readonly selfId: bigint;
  /** Quarantined members, which cannot apply a membership change until they have a new store. */
  readonly quarantined: readonly bigint[];
  /** The current time on the monotonic clock. */
  readonly nowMs: number;
  /** Since when the member has been connected; undefined if it is not. */
  connectedSinceMs(id: bigint): number | undefined;
}

function votersOf(members: readonly ClusterMember[]): readonly ClusterMember[] {
  return members.filter(({ isLearner }) => !isLearner);
}

/** Counts the members that have started, that is, have published their name. */
function startedOf(members: readonly ClusterMember[]): number {
  return members.filter(({ name }) => name !== "").length;
}

function connectedOf(view: ReconfigView, voters: readonly ClusterMember[]): number {
  const isConnected = ({ id }: ClusterMember) => {
    const sinceMs = id === view.selfId ? Number.NEGATIVE_INFINITY : view.connectedSinceMs(id);
    return sinceMs !== undefined && sinceMs < view.nowMs - HEALTHY_AFTER_MS;
  };
  return voters.filter(isConnected).length;
}

/**
 * Checks that a quorum remains if the new member stays down. A cluster with a single voter may
 * always add a member (CL-02).
 */
export function checkAdd(view: ReconfigView, isLearner: boolean): EtcdError | undefined {
  const voters = votersOf(view.members);
  const started = startedOf(voters);
  const isGrowthOfOne = voters.length === 1 && started === 1;
  if (!isLearner && !isGrowthOfOne && started < quorumSize(voters.length + 1)) {
    return errors.MemberNotEnoughStarted;
  }
  if (voters.length === 1) return undefined;
  const isHealthy = connectedOf(view, voters) >= quorumSize(voters.length + 1);
  return isHealthy ? undefined : errors.Unhealthy;
}

/**
 * Checks that a quorum remains after a removal (CL-05). A learner may always be removed. A voter
 * that is down may be removed if enough started voters remain.
 */
export function checkRemove(view: ReconfigView, id: bigint): EtcdError | undefined {
  const target = view.members.find((member) => member.id === id);
  if (target?.isLearner === true) return undefined;
  const voters = votersOf(view.members);
  const rest = voters.filter((member) => member.id !== id);
  if (startedOf(rest) < quorumSize(rest.length)) return errors.MemberNotEnoughStarted;
  if (id !== view.selfId && view.connectedSinceMs(id) === undefined) return undefined;
  const unfit = view.quarantined.includes(id) ? [] : view.quarantined;
  const fit = voters.filter((member) => !unfit.includes(member.id));
  const left = connectedOf(view, fit) - 1;
  return left < quorumSize(voters.length - 1) ? errors.Unhealthy : undefined;
}

/** What the leader knows of the members while no state digest has a majority. */
export interface DisagreementView {
  readonly members: readonly ClusterMember[];
  /** Whether the member receives new entries, and so needs no snapshot. */
  isReplicating(id: bigint): boolean;
  areKnownToDiffer(ids: readonly bigint[]): boolean;
}

/**
 * The voters that must be removed before `id`. No snapshot is sent while the remaining voters'
 * state digests differ, so voters that need a snapshot could not help to commit the next removal.
 */
export function removalBlockers(view: DisagreementView, id: bigint): readonly ClusterMember[] {
  const voters = votersOf(view.members);
  const rest = voters.filter((member) => member.id !== id);
  if (rest.length === voters.length || !view.isReplicating(id)) return [];
  const replicating = rest.map((member) => member.id).filter((one) => view.isReplicating(one));
  if (replicating.length >= quorumSize(rest.length)) return [];
  if (!view.areKnownToDiffer(replicating)) return [];
  return rest.filter((member) => !replicating.includes(member.id));
}

export function wrongRemovalOrder(blockers: readonly ClusterMember[]): EtcdError {
  const names = blockers.map(({ id, name }) => `${formatId(id)} (${name || "unstarted"})`);
  /**
   * Removing this member now would leave no quorum. First remove the members that the message
   * lists.
   */
  return new EtcdError(
    "WrongRemovalOrder",
    Code.FAILED_PRECONDITION,
    "holdfast: this removal would leave no quorum, because the remaining members disagree and " +
      `some cannot catch up until they agree; first remove ${names.join(", ")}`,
  );
}

/** Checks that a quorum of voters has started, counting the learner that is to be promoted. */
export function checkPromote(members: readonly ClusterMember[]): EtcdError | undefined {
  const voters = votersOf(members);
  const isEnough = startedOf(voters) + 1 >= quorumSize(voters.length + 1);
  return isEnough ? undefined : errors.MemberNotEnoughStarted;
}

/**
 * Checks on the leader that a learner has caught up (CL-08). `learnerMatch` is undefined if Raft
 * does not track the member. The caller checks that the member is a learner.
 */
export function checkLearnerReady(
  learnerMatch: number | undefined,
  leaderMatch: number,
): EtcdError | undefined {
  if (learnerMatch === undefined) return errors.MemberNotFound;
  const isReady = learnerMatch >= READY_SHARE * leaderMatch;
  return isReady ? undefined : errors.MemberLearnerNotReady;
}
