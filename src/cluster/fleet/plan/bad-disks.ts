/** Replaces a voter that still works, but whose disk is unwritable or stays slow. */
import { mayVoteIn } from "../record.ts";
import { type FleetPlan, seconds, step } from "./step.ts";
import { type FleetView, isHealthy, type FleetMemberView, votersOf } from "./view.ts";

/**
 * The minimum time that a disk must stay slow before its voter is replaced. A backup or another
 * tenant can slow a disk for several minutes.
 */
const SLOW_MS_MIN = 600_000;

/**
 * Drains the host of a voter with a bad disk, so that it is not given a member again. Does nothing
 * if several disks are bad or a host is already drained: the cause may be shared, so an operator
 * must decide.
 */
export function drainBadDisk(view: FleetView): FleetPlan | undefined {
  const { record, standbys, hosts, deadAfterMs } = view;
  const voters = votersOf(view);
  const [voter, ...more] = voters.filter((one) => faultOf(one) !== undefined);
  const fault = voter && faultOf(voter);
  if (voter?.hostId === undefined || fault === undefined || more.length > 0) return undefined;
  const waitMs = fault.kind === "slow" ? Math.max(deadAfterMs, SLOW_MS_MIN) : deadAfterMs;
  if (fault.forMs < waitMs || hosts.some(({ id }) => record.drained.includes(id))) return undefined;
  if (!voters.every((one) => one === voter || isHealthy(one))) return undefined;
  if (!voter.isActive || !standbys.some(({ zone }) => mayVoteIn(zone, record))) return undefined;
  // Skip a host ID that two members share, because the planner would cancel that drain.
  if (view.members.some((one) => one !== voter && one.hostId === voter.hostId)) return undefined;
  const text = `drain ${voter.name}: its disk has been ${fault.kind} for ${seconds(waitMs)}`;
  return step(text, undefined, { drained: [...record.drained, voter.hostId] });
}

function faultOf({ agent }: FleetMemberView): { kind: string; forMs: number } | undefined {
  return agent?.member?.diskFault;
}
