/**
 * Safety checks on each step that the fleet's leader is about to take. The planner must satisfy
 * them for any input. A failed check is therefore a bug in the planner, and never the fault of a
 * host's report.
 */
import { assert, sharesUrl } from "#base";
import { quorumSize } from "#quorum";
import type { Action, PlanStep } from "./step.ts";
import { type FleetView, isHealthy, learnersOf, votersOf } from "./view.ts";

/** Asserts that a rolling restart takes a host down only while the cluster can spare it. */
export function assertSafeRestart({ changes }: PlanStep, { members, record }: FleetView): void {
  const host = changes?.restart?.current;
  // A step that sets `revision` only copies another member's newer record, so it is exempt.
  if (host === undefined || changes?.revision !== undefined) return;
  assert(record.restart?.current === undefined, "two hosts restart at once", host);
  const isReady = members.every((member) => isHealthy(member) || member.isReplica);
  assert(isReady, "restarting a host while a member is unhealthy", host);
}

export function assertSafe(action: Action, view: FleetView): void {
  const { members, record } = view;
  assert(record.restart?.current === undefined, "fleet step during a host's restart", action);
  assert(hasQuorum(view), "fleet step without a quorum", action);
  if (action.kind === "add") {
    const isForReplica = view.outsiders.some(({ peerUrls }) =>
      sharesUrl(peerUrls, action.peerUrls),
    );
    assert(isForReplica || learnersOf(view).length === 0, "second learner", action);
    const isTaken = members.some(({ peerUrls }) => sharesUrl(peerUrls, action.peerUrls));
    return assert(!isTaken, "learner at a member's address", action);
  }
  const target = members.find(({ id }) => id === action.id);
  if (action.kind === "clear-alarm") {
    return assert(target === undefined, "clearing the alarm of a present member", action);
  }
  assert(target !== undefined, "fleet step for an unknown member", action);
  switch (action.kind) {
    case "update": {
      const others = members.filter((member) => member !== target);
      const isTaken = others.some(({ peerUrls }) => sharesUrl(peerUrls, action.peerUrls));
      return assert(!isTaken, "two members at one address", action);
    }
    case "promote":
      assert(!target.isOutside, "promoting a replica", action);
      return assert(
        target.isLearner && isHealthy(target),
        "promoting a member that is not a healthy learner",
        action,
      );
    case "transfer":
      return assert(
        !target.isLearner && !target.isLeader && isHealthy(target),
        "transferring the leadership to a member that is not a healthy follower",
        action,
      );
    case "remove":
      assert(!target.isLeader, "removing the leader", action);
      return assert(hasQuorum(view, target.id), "removal would lose the quorum", action);
  }
}

function hasQuorum(view: FleetView, withoutId?: string): boolean {
  const voters = votersOf(view).filter(({ id }) => id !== withoutId);
  return voters.filter(({ isActive }) => isActive).length >= quorumSize(voters.length);
}
