/** One member's line in the table that `holdfast health` prints. */
import { humanBytes } from "#base";
import type { ClusterPoll, MemberPoll } from "./poll.ts";

export type Role =
  | "leader"
  | "follower"
  | "learner"
  | "no leader"
  | "unstarted"
  /** The member runs, but takes no part in Raft until it has been repaired. */
  | "recovering"
  /** The member does not respond. */
  | "silent"
  /** The member runs, but the TLS handshake with it fails. */
  | "unknown";

export interface MemberRow {
  readonly id: string;
  readonly name: string;
  readonly role: Role;
  /** The member's --zone; undefined if it has none. */
  readonly zone?: string | undefined;
  readonly version: string | undefined;
  readonly term: number | undefined;
  /** Entries that the leader has committed and this member has not applied. */
  readonly lagEntries: number | undefined;
  readonly dbBytes: number | undefined;
  /** The fraction of the quota in use, from 0 to 1. */
  readonly quotaShare: number | undefined;
  /** The 99th percentile of WAL fsync latency. */
  readonly fsyncSeconds: number | undefined;
  /** The largest difference to another member's clock. */
  readonly clockSeconds: number | undefined;
  readonly alarms: readonly string[];
  /** Missing if the member reports none. */
  readonly leaderPriority?: number;
  /** The member leads because of move-leader, and priorities do not move it. */
  readonly isLeaderHeld?: true;
}

/** With fewer fsyncs than this between two polls, the p99 covers all since the member started. */
const FSYNCS_MIN = 100;
const FSYNC = "etcd_disk_wal_fsync_duration_seconds";
export const CLOCK_METRIC = "holdfast_peer_clock_difference_seconds";
export const PRIORITY_METRIC = "holdfast_leader_priority";
export const HELD_METRIC = "holdfast_leader_held";
const RECOVERING = /^(rolled-back|diverged|empty|duplicate-member)/;

export function nameOf(member: MemberPoll["member"]): string {
  return member.name === "" ? member.id.toString(16) : member.name;
}

export function rowOf(
  poll: MemberPoll,
  { alarms }: ClusterPoll,
  { committed, before }: { committed: number | undefined; before: MemberPoll["metrics"] },
): MemberRow {
  const { member, status, metrics } = poll;
  const clocks = metrics?.values(CLOCK_METRIC).map(Math.abs) ?? [];
  const quota = status?.dbSizeQuotaBytes ?? 0;
  const since = (metrics?.count(FSYNC) ?? 0) - (before?.count(FSYNC) ?? 0);
  const fsync = metrics?.quantile(FSYNC, 0.99, since < FSYNCS_MIN ? undefined : before);
  const leaderPriority = metrics?.value(PRIORITY_METRIC);
  return {
    id: member.id.toString(16),
    name: nameOf(member),
    role: roleOf(poll),
    version: status?.version,
    term: status?.raftTerm,
    lagEntries:
      status === undefined || committed === undefined
        ? undefined
        : Math.max(0, committed - status.raftAppliedIndex),
    dbBytes: status?.dbSizeBytes,
    quotaShare: status === undefined || quota === 0 ? undefined : status.dbSizeInUseBytes / quota,
    fsyncSeconds: fsync,
    clockSeconds: clocks.length === 0 ? undefined : Math.max(...clocks),
    alarms: alarms
      .filter(({ memberId }) => memberId === member.id)
      .map(({ alarm }) => alarm.toUpperCase()),
    ...(leaderPriority !== undefined && { leaderPriority }),
    ...(metrics?.value(HELD_METRIC) === 1 && { isLeaderHeld: true }),
  };
}

function roleOf({ member, status, tlsProblem, report }: MemberPoll): Role {
  if (tlsProblem !== undefined) return "unknown";
  if (report?.findings.some(({ state }) => RECOVERING.test(state))) return "recovering";
  // A member serves gRPC only once it has had a leader.
  if (status === undefined && report !== undefined) return "no leader";
  if (status === undefined) return member.clientUrls.length === 0 ? "unstarted" : "silent";
  if (status.isLearner) return "learner";
  if (status.leader === 0n) return "no leader";
  return status.leader === status.header.memberId ? "leader" : "follower";
}

export function secondsText(seconds: number | undefined): string {
  if (seconds === undefined) return "-";
  if (seconds === Number.POSITIVE_INFINITY) return "very long";
  return seconds < 1 ? `${Number((seconds * 1000).toPrecision(2))} ms` : `${seconds.toFixed(1)} s`;
}

export function bytesText(bytes: number | undefined): string {
  return bytes === undefined ? "-" : humanBytes(bytes);
}
