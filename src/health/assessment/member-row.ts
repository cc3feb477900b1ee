/** One member's line in the table that `holdfast health` prints. */
import { type Place, relationsOf } from "#runbook";
import type { LinkReport, MemberState, ClusterReport, ReportedMember } from "./cluster-report.ts";

export type HostRole =
  | "leader"
  | "follower"
  | "learner"
  | "replica"
  | "no leader"
  | "unstarted"
  /** The member runs, but takes no part in Raft until it has been repaired. */
  | "recovering"
  /** The member does not respond. */
  | "silent"
  /** The member runs, but gives no report. */
  | "unknown";

export interface MemberRow {
  readonly id: string;
  readonly name: string;
  readonly role: HostRole;
  /** Of a silent member whose agent responds: "empty", "starting" or "stopped". */
  readonly hostState?: string;
  /** It runs but stores nothing, so it does not count toward the failure tolerance. */
  readonly isStalled?: true;
  /** The member's --zone; undefined if it has none. */
  readonly zone?: string | undefined;
  readonly version: string | undefined;
  readonly term: number | undefined;
  /** Entries that the leader has committed and this member has not applied. */
  readonly lagEntries: number | undefined;
  /** Of a replica: the time since it last had every committed write. */
  readonly lagSeconds?: number;
  readonly dbBytes: number | undefined;
  /** The fraction of the quota in use, from 0 to 1. */
  readonly quotaShare: number | undefined;
  /** The 99th percentile of recent WAL fsync latency. */
  readonly fsyncSeconds: number | undefined;
  /** The largest difference to another member's clock. */
  readonly clockSeconds: number | undefined;
  /** The difference to the majority's clocks, which one wrong clock elsewhere does not raise. */
  readonly clockOffsetSeconds: number | undefined;
  readonly alarms: readonly string[];
  /** Missing if the member reports none. */
  readonly leaderPriority?: number;
  /** The member leads because of move-leader, and priorities do not move it. */
  readonly isLeaderHeld?: true;
}

export function nameOf({ id, name }: Pick<ReportedMember, "id" | "name">): string {
  return name === "" ? id : name;
}

/** Where the members run, for advice about one that cannot say so itself. */
export function placeOf({ members }: Pick<ClusterReport, "members">): Place | undefined {
  return members.find(({ report }) => report?.place !== undefined)?.report?.place;
}

/** In the order of `clusterReport.members`. */
export function rowsOf(clusterReport: ClusterReport): MemberRow[] {
  const leaders = clusterReport.members.flatMap(({ report }) => {
    const { id, status } = report?.member ?? {};
    return status !== undefined && status.leader === id ? status : [];
  });
  const committed = leaders.sort((a, b) => b.term - a.term)[0]?.committed;
  return clusterReport.members.map((member) => rowOf(clusterReport, member, committed));
}

function rowOf(
  clusterReport: ClusterReport,
  member: ReportedMember,
  committed: number | undefined,
): MemberRow {
  const { status, links = [], ...state } = member.report?.member ?? {};
  const { fsyncSeconds, lagSeconds, leaderPriority, isLeaderHeld }: Partial<MemberState> = state;
  const { idle } = member.absence ?? {};
  const clocks = links.flatMap(({ clockSeconds }) => clockSeconds ?? []).map(Math.abs);
  return {
    id: member.id,
    name: nameOf(member),
    role: roleOf(clusterReport, member),
    ...(member.report === undefined && idle !== undefined && { hostState: idle.state }),
    ...(isStalled(member) && { isStalled: true }),
    zone: member.zone,
    version: status?.version,
    term: status?.term,
    lagEntries:
      status === undefined || committed === undefined
        ? undefined
        : Math.max(0, committed - status.applied),
    ...(lagSeconds !== undefined && { lagSeconds }),
    dbBytes: status?.dbBytes,
    quotaShare: status?.quotaBytes ? status.inUseBytes / status.quotaBytes : undefined,
    fsyncSeconds,
    clockSeconds: clocks.length === 0 ? undefined : Math.max(...clocks),
    clockOffsetSeconds: clocks.toSorted((a, b) => a - b)[Math.floor((clocks.length - 1) / 2)],
    alarms: clusterReport.alarms
      .filter((one) => one.memberId === member.id)
      .map(({ alarm }) => alarm),
    ...(leaderPriority !== undefined && { leaderPriority }),
    ...(isLeaderHeld === true && { isLeaderHeld }),
  };
}

/** It still follows its leader, but stores nothing. */
export function isStalled({ report }: Pick<ReportedMember, "report">): boolean {
  if (report?.member?.isNotApplying === true) return true;
  return (
    report?.member?.failure !== undefined &&
    report.findings.some(({ state }) => state === "disk-unwritable")
  );
}

function roleOf(clusterReport: ClusterReport, member: ReportedMember): HostRole {
  const { report, absence, clientUrls } = member;
  if (report === undefined) {
    if (clientUrls.length === 0) return "unstarted";
    if (absence?.kind === "down" || absence?.kind === "foreign") return "silent";
    const isConnected = linksTo(clusterReport, member).some((link) => link.isConnected);
    return isConnected || (absence?.kind ?? "silent") !== "silent" ? "unknown" : "silent";
  }
  if (report.faults.some((fault) => relationsOf(fault).isOutOfRaft)) return "recovering";
  const { id, status } = report.member ?? {};
  const learner = member.isReplica === true ? "replica" : "learner";
  if (status?.isLearner === true) return learner;
  if (status?.leader === undefined) return "no leader";
  if (status.leader === id) return "leader";
  // A new learner knows that it is one only once it has caught up.
  return member.isLearner ? learner : "follower";
}

function linksTo({ members }: ClusterReport, { id }: ReportedMember): LinkReport[] {
  return members.flatMap(({ report }) => report?.member?.links ?? []).filter((to) => to.id === id);
}

/** Whether another member has tried to reach this one, and not only the picture's reader. */
export function isSeenByMembers(clusterReport: ClusterReport, member: ReportedMember): boolean {
  return member.absence !== undefined || linksTo(clusterReport, member).length > 0;
}
