/** Builds a substitute health report for etcd, which provides none. */
import type { HealthReport, LinkReport, MemberState } from "#assessment";
import type { MemberStatus } from "./answers.ts";
import type { MetricsPage } from "./metrics-page.ts";
import type { SelfReport } from "./self-report.ts";

export const PRIORITY_METRIC = "holdfast_leader_priority";
export const HELD_METRIC = "holdfast_leader_held";
const ELECTION_TIMEOUT = "holdfast_election_timeout_seconds";
const ETCD_ROUND_TRIPS = "etcd_network_peer_round_trip_time_seconds";
const ACTIVE_PEERS = "etcd_network_active_peers";

export interface Pages {
  readonly id: bigint;
  readonly status: MemberStatus | undefined;
  readonly metrics: MetricsPage | undefined;
  readonly details: SelfReport | undefined;
  /** Why the member's /health check fails. Undefined if it passes. */
  readonly failure: string | undefined;
}

/**
 * Copies facts from the member's responses into a report, without diagnosing anything. Undefined if
 * the member returned neither its status nor /health/details.
 */
export function fallbackReport(pages: Pages): HealthReport | undefined {
  const { id, status, metrics, details, failure } = pages;
  if (status === undefined && details === undefined) return undefined;
  const timeoutSeconds = metrics?.value(ELECTION_TIMEOUT);
  const member: MemberState = {
    id: id.toString(16),
    failure,
    status: status && statusOf(status, metrics),
    links: metrics === undefined ? [] : linksOf(metrics),
    electionTimeoutMs: timeoutSeconds && timeoutSeconds * 1000,
    leaderPriority: metrics?.value(PRIORITY_METRIC),
    isLeaderHeld: metrics?.value(HELD_METRIC) === 1,
  };
  const { faults = [], findings = [] } = details ?? {};
  return { isPartial: true, member, faults, findings };
}

function statusOf(status: MemberStatus, metrics: MetricsPage | undefined): MemberState["status"] {
  const { revision } = status.header;
  return {
    version: status.version,
    leader: status.leader === 0n ? undefined : status.leader.toString(16),
    isLearner: status.isLearner,
    term: status.raftTerm,
    committed: status.raftIndex,
    applied: status.raftAppliedIndex,
    revision,
    isCompacted: (metrics?.value("etcd_debugging_mvcc_compact_revision") ?? -1) >= revision,
    dbBytes: status.dbSizeBytes,
    inUseBytes: status.dbSizeInUseBytes,
    quotaBytes: status.dbSizeQuotaBytes || (metrics?.value("etcd_server_quota_backend_bytes") ?? 0),
  };
}

function linksOf(metrics: MetricsPage): LinkReport[] {
  return [1, 0].flatMap((value) =>
    metrics.labelsWhere(ACTIVE_PEERS, "Remote", value).map((id) => ({
      id,
      isConnected: value === 1,
      roundTripSeconds: roundTripOf(metrics, id),
      clockSeconds:
        metrics.sumWhere("holdfast_peer_clock_difference_seconds", "To", id) || undefined,
    })),
  );
}

/**
 * The round-trip time to the peer `id`. etcd exposes only a histogram, so for etcd this is the mean
 * since the process started.
 */
function roundTripOf(metrics: MetricsPage, id: string): number | undefined {
  const of = (name: string): number => metrics.sumWhere(name, "To", id);
  const seconds =
    metrics.value(ELECTION_TIMEOUT) === undefined
      ? of(`${ETCD_ROUND_TRIPS}_sum`) / of(`${ETCD_ROUND_TRIPS}_count`)
      : of("holdfast_peer_round_trip_seconds");
  return seconds > 0 && Number.isFinite(seconds) ? seconds : undefined;
}
