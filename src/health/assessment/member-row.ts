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
  /** "empty", "starting" or "stopped". Set if the member is down but its agent responds. */
  readonly hostState?: string;
  /**
   * Set if the member runs but cannot store writes, and so adds nothing to the failure tolerance.
   */
  readonly isStalled?: true;
  /** The member's --zone; undefined if it has none. */
  readonly zone?: string | undefined;
  /** The version of etcd that the member identifies as. */
  readonly version: string | undefined;
  /** The member's Holdfast release. Missing for etcd, and if the member does not report it. */
  readonly release?: string;
  readonly term: number | undefined;
  /** Entries that the leader has committed and this member has not applied. */
  readonly lagEntries: number | undefined;
  /** For a replica: the time since it was last up to date. */
  readonly lagSeconds?: number;
  readonly dbBytes: number | undefined;
  /** The fraction of the quota in use, from 0 to 1. */
  readonly quotaShare: number | undefined;
  /** The 99th percentile of recent WAL fsync latency. */
  readonly fsyncSeconds: number | undefined;
  /** The largest difference to another member's clock. */
  readonly clockSeconds: number | undefined;
  /** The median difference to the peers' clocks. One peer with a wrong clock does not affect it. */
  readonly clockOffsetSeconds: number | undefined;
  readonly alarms: readonly string[];
  /** The member's priority for becoming leader. Missing if the member does not report it. */
  readonly leaderPriority?: number;
  /** Set if the member was made leader with move-leader, which overrides leader priorities. */
  readonly isLeaderHeld?: true;
}

export function nameOf({ id, name }: Pick<ReportedMember, "id" | "name">): string {
  return name === "" ? id : name;
}

/** How the members are run (by systemd, in pods, etc.), for advice about an unreachable member. */
export function placeOf({ members }: Pick<ClusterReport, "members">): Place | undefined {
  return members.find(({ report }) => report?.place !== undefined)?.report?.place;
}

/** Builds one table row for each member, in the order of `clusterReport.members`. */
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
  const release = member.report?.member?.process?.release;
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
    ...(release !== undefined && { release }),
    term: status?.term,
    lagEntries:
      status === undefined || committed === undefined
        ? undefined
        : Math.max(0, committed - status.applied),
    ...(lagSeconds !== undefined && { lagSeconds }),
    dbBytes: status?.dbBytes,
    quotaShare: status?.quotaBytes
      ? (status.quotaUsedBytes ?? status.inUseBytes) / status.quotaBytes
      : undefined,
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

/** Whether the member still follows its leader, but cannot store or apply writes. */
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
  // Take `isLearner` from the member list rather than the member's status: a new learner does not
  // know its role until it has caught up.
  return member.isLearner ? learner : "follower";
}

function linksTo({ members }: ClusterReport, { id }: ReportedMember): LinkReport[] {
  return members.flatMap(({ report }) => report?.member?.links ?? []).filter((to) => to.id === id);
}

/** Whether a peer, and not just the client that checks health, has tried to reach this member. */
export function isSeenByMembers(clusterReport: ClusterReport, member: ReportedMember): boolean {
  return member.absence !== undefined || linksTo(clusterReport, member).length > 0;
}
