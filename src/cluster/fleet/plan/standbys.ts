/**
 * Keeps a list of the standby hosts in the fleet record, so that a missing standby is noticed.
 * Pure.
 */
import { compareKeys, sharesUrl } from "#base";
import type { RecordedStandby } from "../record.ts";
import type { HostReport } from "../report.ts";
import { type FleetPlan, type PlanStep, step } from "./step.ts";
import { type FleetView, type FleetMemberView, votersOf } from "./view.ts";

type Host = Pick<HostReport, "id" | "name" | "peerUrls" | "zone">;

function recordOf({ id: host, name, peerUrls, zone }: Host): RecordedStandby {
  return { host, name, peerUrls, ...(zone !== "" && { zone }) };
}

/** Returns the recorded standbys plus the host of `member`, which is being removed. */
export function withHostOf(member: FleetMemberView, { record }: FleetView): RecordedStandby[] {
  const { hostId: id, isLearner, isActive, isOutside } = member;
  const others = (record.standbys ?? []).filter(({ host }) => host !== id);
  if (id === undefined) return others;
  const leavesSeat = !isLearner && !isActive && !isOutside;
  return [...others, { ...recordOf({ ...member, id }), ...(leavesSeat && { seat: "vacant" }) }];
}

/**
 * Whether `report` comes from the recorded standby. Either the host ID or the address may match,
 * because a rebuilt machine has a new ID at the same address.
 */
function isAt({ host, peerUrls }: RecordedStandby, report: HostReport): boolean {
  return report.id === host || sharesUrl(report.peerUrls, peerUrls);
}

function hasMember({ host, peerUrls }: RecordedStandby, { members }: FleetView): boolean {
  return members.some((one) => one.hostId === host || sharesUrl(one.peerUrls, peerUrls));
}

/** The recorded standbys that have no member and are not drained. */
function expectedOf(view: FleetView): RecordedStandby[] {
  const { standbys = [], drained } = view.record;
  return standbys.filter((one) => !hasMember(one, view) && !drained.includes(one.host));
}

export function missingStandbys(view: FleetView): RecordedStandby[] {
  return expectedOf(view).filter((one) => !view.hosts.some((host) => isAt(one, host)));
}

/**
 * The new standbys to record: free hosts that reach every voter and every responding standby. This
 * condition delays recording while a host that has just died still appears to respond. A new host
 * recorded that early might not be recognized as the dead host's replacement.
 */
function arrivalsOf(view: FleetView): HostReport[] {
  const missing = missingStandbys(view);
  const expected = expectedOf(view);
  const present = [...votersOf(view), ...expected.filter((one) => !missing.includes(one))];
  return view.free.filter(
    (host) =>
      !expected.some((one) => isAt(one, host)) &&
      present.every(({ peerUrls }) => sharesUrl(host.neighbors, peerUrls)),
  );
}

/**
 * The standbys to record once the fleet has converged. A dead voter's host stays recorded as
 * missing if an existing standby replaced it, and is forgotten if a new host replaced it.
 */
function afterConvergence(view: FleetView): RecordedStandby[] {
  const used = (view.record.standbys ?? []).filter((one) => hasMember(one, view));
  const succeeded = missingStandbys(view)
    .filter(({ seat }) => seat === "vacant")
    .slice(used.length);
  return expectedOf(view)
    .filter((one) => !succeeded.includes(one))
    .map((one) => {
      const host = view.free.find((free) => isAt(one, free));
      if (host !== undefined) return recordOf(host);
      return one.seat === undefined ? one : { ...one, seat: "taken" };
    });
}

/**
 * Returns the step that updates the standbys in the fleet record, where each new standby replaces a
 * missing standby. Returns undefined if nothing changed, or if a host may be about to get a member.
 */
export function recordStandbys(view: FleetView, plan: FleetPlan): PlanStep | undefined {
  const isAwaitingVoter = plan.state === "blocked" && plan.rule === "dead-after";
  if (plan.state !== "converged" && !isAwaitingVoter) return undefined;
  const recorded = view.record.standbys ?? [];
  const kept = isAwaitingVoter ? recorded : afterConvergence(view);
  const arrived = arrivalsOf(view).map(recordOf);
  const succeeded = missingStandbys({ ...view, record: { ...view.record, standbys: kept } });
  const staying = kept.filter((one) => !succeeded.slice(0, arrived.length).includes(one));
  const byHost = new Map([...staying, ...arrived].map((one) => [one.host, one]));
  const standbys = [...byHost.values()].sort((a, b) => compareKeys(a.host, b.host));
  if (JSON.stringify(standbys) === JSON.stringify(recorded)) return undefined;
  return { ...step("record the standbys", undefined, { standbys }), isQuiet: true };
}
