/**
 * Builds the data for the console's cluster page from a health assessment, the same one that
 * `holdfast health` prints. Does no I/O.
 */
import { incidentsOf } from "#assessment";
import { plural, secondsText } from "#base";
import type { Assessment, ClusterPoll, MemberPoll, MetricsPage } from "#verdict";
import type { ClusterView, FleetView, RestorableView, ChartSample } from "./api.ts";
import { zonesOf } from "./zone-view.ts";

const REQUEST_DURATION = "etcd_server_request_duration_seconds";

export interface ClusterObservation {
  readonly atMs: number;
  readonly poll: ClusterPoll;
  readonly assessment: Assessment;
}

export type ClusterState = Omit<ClusterView, "samples">;

export function clusterStateOf(
  observation: ClusterObservation,
  fleet: FleetView | undefined,
): ClusterState {
  const { atMs, poll, assessment } = observation;
  const { rows, findings, isHealthy, failureTolerance, leader } = assessment;
  const metric = (name: string) => largest(poll.members.map((one) => one.metrics?.value(name)));
  const backupSeconds = metric("holdfast_backup_last_snapshot_timestamp_seconds");
  const isDown = failureTolerance < 0 || leader === undefined;
  const hasError = findings.some(({ severity }) => severity === "error");
  const isHoldfast = poll.members.some(
    ({ clusterReport, details }) => (clusterReport ?? details) !== undefined,
  );
  const statuses = poll.clusterReport.members.map(({ report }) => report?.member?.status);
  const alarms = [...new Set(poll.clusterReport.alarms.map(({ alarm }) => alarm))];
  // The alarm of one member's disk fails only that member's health check, and stops no puts.
  const refusesPuts =
    alarms.includes("NOSPACE") &&
    poll.clusterReport.members.every(({ report }) => !report?.member || report.member.failure);
  const isGood = isHealthy && findings.length === 0;
  return {
    atMs,
    tone: isDown || hasError ? "error" : isGood ? "good" : "warning",
    summary: summaryOf(assessment, refusesPuts),
    findings,
    incidents: incidentsOf(findings),
    zones: zonesOf(assessment, fleet),
    members: rows.map((row, at) => {
      const { id, name, role, version, lagEntries, dbBytes, zone, leaderPriority } = row;
      const { metrics, member } = poll.members[at] as MemberPoll;
      const status = statuses[at];
      const expiries = metrics?.values("holdfast_tls_certificate_expiry_seconds") ?? [];
      const known = expiries.filter((seconds) => seconds > 0);
      return {
        ...{ id, name, version, lagEntries, dbBytes, leaderPriority },
        alarms: row.alarms,
        clientUrls: member.clientUrls,
        peerUrls: member.peerUrls,
        release: row.release,
        role: row.hostState ?? role,
        lagSeconds: row.lagSeconds,
        isLeaderHeld: row.isLeaderHeld === true,
        zone: fleet?.hosts.find(({ memberId }) => memberId === id)?.zone || zone,
        roundTrips: assessment.roundTrips
          .filter(({ from }) => from === name)
          .map(({ to, seconds }) => `${to} ${secondsText(seconds)}`),
        quotaBytes: status?.quotaBytes || metrics?.value("etcd_server_quota_backend_bytes"),
        quotaUsedBytes:
          status?.quotaUsedBytes ??
          metrics?.value("holdfast_server_quota_backend_used_bytes") ??
          status?.inUseBytes,
        certificateExpiresMs: known.length === 0 ? undefined : Math.min(...known) * 1000,
      };
    }),
    alarms,
    revision: largest(statuses.map((status) => status?.revision)),
    keys: metric("etcd_debugging_mvcc_keys_total"),
    backupAtMs: milliseconds(backupSeconds) ?? (isHoldfast ? 0 : undefined),
    restorable: restorableOf(poll.members),
  };
}

/**
 * The time span that backups can restore. Members may use different backup locations, so all times
 * are taken from the member with the newest backups.
 */
function restorableOf(members: readonly MemberPoll[]): RestorableView | undefined {
  const views = members.map(({ metrics }): RestorableView => {
    const timeMs = (name: string): number =>
      (metrics?.value(`holdfast_backup_${name}_timestamp_seconds`) ?? 0) * 1000;
    return {
      oldestMs: timeMs("oldest"),
      continuousSinceMs: timeMs("continuous_since"),
      newestMs: Math.max(timeMs("log"), timeMs("last_snapshot")),
    };
  });
  return views.filter(({ oldestMs }) => oldestMs > 0).sort((a, b) => b.newestMs - a.newestMs)[0];
}

function summaryOf(assessment: Assessment, refusesPuts: boolean): string {
  const { verdict, failureTolerance, voters, answeringVoters, leader, findings, isForked } =
    assessment;
  const responding = `${answeringVoters} of ${voters} voting members respond`;
  if (isForked) return "The cluster has split into two timelines.";
  if (verdict === "unknown") return "Some members cannot be queried, so their health is unknown.";
  if (findings.some(({ state }) => state === "quorum-unknown")) {
    return `The members that can be reached have no leader: ${responding}.`;
  }
  if (failureTolerance < 0 && 2 * answeringVoters > voters) {
    return (
      `The cluster has no quorum: ${responding}, but too few of them can vote. ` +
      "Some are waiting for a repair of their data, or cannot reach each other."
    );
  }
  if (failureTolerance < 0) return `The cluster has lost its quorum: ${responding}.`;
  if (leader === undefined) return `The cluster has no leader: ${responding}.`;
  const failures = plural(failureTolerance, "member failure");
  const tolerance =
    failureTolerance === 0 ? "cannot tolerate a member failure" : `can tolerate ${failures}`;
  if (refusesPuts) {
    const rest = `It serves reads and deletes, and ${tolerance}.`;
    return `The cluster refuses puts (alarm NOSPACE). ${rest}`;
  }
  if (verdict === "unavailable") {
    return "The cluster has a leader, but no member passes its health check.";
  }
  const link = failureTolerance === 0 && verdict === "healthy" ? "but" : "and";
  return `The cluster is ${verdict} ${link} ${tolerance}.`;
}

/** Rates and latencies between two observations, from the members that responded to both. */
export function sampleOf(now: ClusterObservation, before: ClusterObservation): ChartSample {
  const pairs = now.poll.members.flatMap(({ member, metrics }) => {
    const earlier = before.poll.members.find((one) => one.member.id === member.id)?.metrics;
    return metrics === undefined || earlier === undefined ? [] : [{ metrics, earlier }];
  });
  const seconds = (now.atMs - before.atMs) / 1000;
  const rates = (...names: string[]): number[] => {
    const sum = (page: MetricsPage) => total(names.map((name) => page.value(name) ?? 0));
    // Clamp at zero, because a member's counters go down when it restarts.
    return pairs.map(({ metrics, earlier }) => Math.max(0, sum(metrics) - sum(earlier)) / seconds);
  };
  const p99 = (name: string, types?: readonly string[]): number | null => {
    const all = pairs.map(({ metrics, earlier }) =>
      metrics.quantile(
        name,
        0.99,
        earlier,
        (labels) => types?.includes(labels.get("type") ?? "") ?? true,
      ),
    );
    return milliseconds(largest(all)) ?? null;
  };
  return {
    atMs: now.atMs,
    // Reads are summed over the members. Every member applies each write, so take the maximum.
    readsPerSecond: pairs.length === 0 ? null : total(rates("etcd_mvcc_range_total")),
    writesPerSecond: largest(rates("etcd_mvcc_put_total", "etcd_mvcc_delete_total")) ?? null,
    fsyncMs: p99("etcd_disk_wal_fsync_duration_seconds"),
    commitMs: p99("etcd_disk_backend_commit_duration_seconds"),
    readMs: p99(REQUEST_DURATION, ["Range"]),
    writeMs: p99(REQUEST_DURATION, ["Put", "DeleteRange", "Txn"]),
  };
}

function total(numbers: readonly number[]): number {
  return numbers.reduce((sum, one) => sum + one, 0);
}

function largest(numbers: readonly (number | undefined)[]): number | undefined {
  const known = numbers.filter((one) => one !== undefined);
  return known.length === 0 ? undefined : Math.max(...known);
}

function milliseconds(seconds: number | undefined): number | undefined {
  return seconds === undefined ? undefined : seconds * 1000;
}
