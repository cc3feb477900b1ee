/** Records which hosts stand by, so that it is noticed when one vanishes. Pure. */
import type { RecordedStandby } from "../record.ts";
import { type HostReport, sharesUrl } from "../report.ts";
import { type Plan, type Step, step } from "./step.ts";
import type { FleetView, MemberView } from "./view.ts";

function recordOf({ id: host, name, peerUrls }: HostReport): RecordedStandby {
  return { host, name, peerUrls };
}

/** The recorded standbys, and the host of a removed member that is to return as a replica. */
export function withHostOf(member: MemberView, { record }: FleetView): RecordedStandby[] {
  const { hostId: host = "", name, peerUrls } = member;
  return [...(record.standbys ?? []).filter((one) => one.host !== host), { host, name, peerUrls }];
}

/** The recorded standbys that do not respond, and have neither a member nor been drained. */
export function missingStandbys({ record, hosts, members }: FleetView): RecordedStandby[] {
  return (record.standbys ?? []).filter(
    ({ host, peerUrls }) =>
      // A machine that was rebuilt has another id at the same address.
      !hosts.some((one) => one.id === host || sharesUrl(one.peerUrls, peerUrls)) &&
      !members.some(({ hostId }) => hostId === host) &&
      !record.drained.includes(host),
  );
}

/**
 * The step that brings the record up to date, if `plan` has converged: until then, a host may be
 * about to get a member. Each new standby takes the place of one that is missing.
 */
export function recordStandbys(view: FleetView, plan: Plan): Step | undefined {
  if (plan.state !== "converged") return undefined;
  const recorded = view.record.standbys ?? [];
  const present = view.free.map(recordOf);
  const arrived = present.filter((one) => !recorded.some(({ host }) => host === one.host));
  const standbys = [...present, ...missingStandbys(view).slice(arrived.length)].sort((a, b) =>
    a.host < b.host ? -1 : 1,
  );
  if (JSON.stringify(standbys) === JSON.stringify(recorded)) return undefined;
  return { ...step("record the standbys", undefined, { standbys }), isQuiet: true };
}
