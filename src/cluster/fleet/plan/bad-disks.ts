/** Replaces a voter that still works, but whose disk is unwritable or stays slow. */
import { mayVoteIn } from "../record.ts";
import { type FleetPlan, seconds, step } from "./step.ts";
import { type FleetView, isHealthy, type FleetMemberView, votersOf } from "./view.ts";

/** A disk may be slow for some minutes because of a backup, or of another tenant. */
const SLOW_MS_MIN = 600_000;

/**
 * Drains the host as an operator would, so that it is not chosen again. If several disks are bad,
 * or a host is drained already, the cause may be shared, and an operator decides.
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
  // A drain of a shared host ID would be canceled.
  if (view.members.some((one) => one !== voter && one.hostId === voter.hostId)) return undefined;
  const text = `drain ${voter.name}: its disk has been ${fault.kind} for ${seconds(waitMs)}`;
  return step(text, undefined, { drained: [...record.drained, voter.hostId] });
}

function faultOf({ agent }: FleetMemberView): { kind: string; forMs: number } | undefined {
  return agent?.member?.diskFault;
}
