/**
 * Converts the members and standbys of a cluster report to a common `Host` type. It includes any
 * fleet operation, such as a restart, that is in progress on the host.
 */
import type { Work } from "#runbook";
import type { MemberRow, HostRole } from "./member-row.ts";
import type {
  AgentState,
  ClusterReport,
  ReportedMember,
  ReportedStandby,
} from "./cluster-report.ts";

export interface Host extends Pick<ReportedStandby, "name" | "zone" | "report" | "absence"> {
  /** The member ID. Undefined for a standby. */
  readonly id?: string;
  readonly role: HostRole | "standby";
  readonly isVoter: boolean;
  readonly work: Work | undefined;
}

/** The state of the fleet according to the leader, or else to any member. */
export function fleetOf(
  { members }: ClusterReport,
  rows: readonly MemberRow[],
): AgentState | undefined {
  const leaders = members.filter((_, at) => rows[at]?.role === "leader");
  return [...leaders, ...members].find(({ report }) => report?.agent)?.report?.agent;
}

/** The members in the order of `rows`, and then the standbys. */
export function hostsOf(clusterReport: ClusterReport, rows: readonly MemberRow[]): Host[] {
  const hasLeader = rows.some(({ role }) => role === "leader");
  const fleet = hasLeader ? fleetOf(clusterReport, rows) : undefined;
  const restart = (name: string) => (name === fleet?.restarting ? "restart" : undefined);
  const links = clusterReport.members.flatMap(({ report }) => report?.member?.links ?? []);
  const isHandingOver =
    fleetOf(clusterReport, rows)?.mayMoveLeader === true &&
    links.every(({ isConnected }) => isConnected);
  const election = ({ report }: ReportedMember) =>
    isHandingOver && report && report.member?.status?.leader === undefined ? "election" : undefined;
  const members = clusterReport.members.map((member, at): Host => {
    const { name, role } = rows[at] as MemberRow;
    const work = restart(name) ?? (fleet && workOn(member, fleet)) ?? election(member);
    return { ...member, name, role, isVoter: !member.isLearner, work };
  });
  const standbys = clusterReport.standbys.map((standby): Host => {
    const isSilent =
      standby.report === undefined && !["old", "unreadable"].includes(standby.absence?.kind ?? "");
    const role = isSilent ? "silent" : "standby";
    return { ...standby, role, isVoter: false, work: restart(standby.name) };
  });
  return [...members, ...standbys];
}

function workOn(
  { id, report, absence, isLearner, isReplica, clientUrls }: ReportedMember,
  fleet: AgentState,
): Work | undefined {
  if (isLearner && fleet.joining?.includes(id)) return "join";
  // Treat a replica without `lagSeconds` as still joining: it reports that field only after it has
  // caught up for the first time.
  const { status, lagSeconds } = report?.member ?? {};
  if (isReplica && report?.agent && status?.leader && lagSeconds === undefined) return "join";
  const state = report === undefined ? absence?.idle?.state : "running";
  const isNew = clientUrls.length === 0 || report?.member?.status?.applied === 0;
  if (isLearner && isNew) return state === undefined ? undefined : "join";
  if (state === "starting") return "start";
  return state === "empty" ? "renew" : undefined;
}

/** Whether neither the host's member nor its agent responds. */
export function isSilent({ role, absence }: Host): boolean {
  return role === "silent" && absence?.idle === undefined && absence?.kind !== "foreign";
}

/**
 * Returns the names of the hosts in `some`. Also returns their zone if they are exactly the hosts
 * of one zone, and `all` has hosts outside that zone.
 */
export function groupOf(
  some: readonly Host[],
  all: readonly Host[],
): { hosts: string[]; zone?: string } {
  const zone = some[0]?.zone;
  const isZone =
    some.length < all.length && all.every((host) => some.includes(host) === (host.zone === zone));
  return { hosts: some.map(({ name }) => name).sort(), ...(zone && isZone && { zone }) };
}
