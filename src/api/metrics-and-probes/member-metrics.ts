/** The member's metrics under etcd's names. */
import { PRIORITY_DEFAULT } from "#base";
import { type ErrorId, errors } from "#errors";
import { diskReserveOf } from "#integrity";
import type { Member, MemberMetrics } from "#member";
import { alarmName } from "#wire";
import type { CheckCounts } from "./checks.ts";
import { quotaMetrics } from "./quota-report.ts";
import { counter, gauge, histogramOf, type MetricSource, type Sample } from "#prometheus";
import { eventKindName } from "#runbook";

export interface MemberMetricsOptions {
  readonly member: Member;
  readonly serverVersion: string;
}

/** Call once per scrape: it reads `member.metrics` once. */
export function memberMetrics(options: MemberMetricsOptions, checks: CheckCounts): MetricSource[] {
  const { member } = options;
  const { metrics } = member;
  return [
    ...serverMetrics(options),
    ...proposalMetrics(member, metrics),
    ...schedulerMetrics(member, metrics),
    ...clusterMetrics(metrics),
    ...storeMetrics(member, metrics),
    ...compactionMetrics(metrics),
    ...diskMetrics(metrics),
    ...capacityMetrics(metrics),
    ...watchMetrics(metrics),
    ...leaseMetrics(metrics),
    ...integrityMetrics(member, metrics),
    ...quotaMetrics(member.quotas),
    ...checkMetrics(checks),
  ];
}

function serverMetrics({ member, serverVersion }: MemberMetricsOptions): MetricSource[] {
  const one = (name: string, help: string, labels: () => Sample["labels"]): MetricSource => ({
    name,
    help,
    type: "gauge",
    samples: () => {
      const found = labels();
      return found === undefined ? [] : [{ labels: found, value: 1 }];
    },
  });
  return [
    gauge("etcd_server_has_leader", "1 when this member knows a leader.", () =>
      member.status().leader === 0n ? 0 : 1,
    ),
    gauge("etcd_server_is_leader", "1 when this member is the leader.", () =>
      member.status().leader === member.id ? 1 : 0,
    ),
    gauge("etcd_server_is_learner", "1 when this member is a learner.", () =>
      member.status().isLearner ? 1 : 0,
    ),
    one("etcd_server_id", "This member's id.", () => ({ server_id: member.id.toString(16) })),
    one("etcd_server_version", "The etcd version that this member reports.", () => ({
      server_version: serverVersion,
    })),
    one("etcd_cluster_version", "The cluster version.", () =>
      member.clusterVersion === undefined
        ? undefined
        : { cluster_version: member.clusterVersion.split(".").slice(0, 2).join(".") },
    ),
    gauge(
      "etcd_server_quota_backend_bytes",
      "The backend quota in bytes.",
      () => member.status().quotaBytes,
    ),
    {
      name: "etcd_debugging_server_alarms",
      help: "1 for each active alarm.",
      type: "gauge",
      samples: () =>
        member.alarms().map(({ memberId, alarm }) => ({
          labels: {
            server_id: memberId.toString(16),
            alarm_type: alarmName(alarm),
          },
          value: 1,
        })),
    },
  ];
}

function proposalMetrics(member: Member, metrics: MemberMetrics): MetricSource[] {
  return [
    gauge(
      "etcd_server_proposals_committed_total",
      "Index of the last committed entry.",
      () => member.status().raftIndex,
    ),
    gauge(
      "etcd_server_proposals_applied_total",
      "Index of the last applied entry.",
      () => member.status().raftAppliedIndex,
    ),
    gauge(
      "etcd_server_proposals_pending",
      "Proposals waiting for a result.",
      () => metrics.proposalsPending,
    ),
    counter(
      "etcd_server_proposals_failed_total",
      "Proposals that failed.",
      () => metrics.proposalsFailed,
    ),
  ];
}

function schedulerMetrics({ scheduler }: Member, { batching }: MemberMetrics): MetricSource[] {
  const byQueue = (thread: number, proposals: number): Sample[] => [
    { labels: { queue: "main_thread" }, value: thread },
    { labels: { queue: "proposals" }, value: proposals },
  ];
  return [
    {
      name: "holdfast_scheduler_waiting",
      help: "Requests and slices of work that wait for their turn, by queue.",
      type: "gauge",
      samples: () => byQueue(scheduler.waiting, batching.waiting),
    },
    {
      name: "holdfast_scheduler_refused_total",
      help: "Requests of the heaviest client that were refused because a queue was full, by queue.",
      type: "counter",
      samples: () => byQueue(scheduler.refused, batching.shed),
    },
    {
      name: "holdfast_scheduler_wait_seconds",
      help: "Time that work waited for the main thread. Work that ran at once is not counted.",
      type: "histogram",
      histograms: () => [{ histogram: scheduler.waitSeconds }],
    },
    gauge(
      "holdfast_scheduler_contended",
      "1 while turns and batches are kept short for a light client beside heavy ones.",
      () => Number(scheduler.isContended),
    ),
    gauge(
      "holdfast_scheduler_proposal_window_bytes",
      "Limit on proposals that are in Raft and not yet applied, with 1 KiB added for each.",
      () => batching.window,
    ),
  ];
}

/** Raft cluster metrics. A member that has none reports one leader change, and otherwise zeros. */
function clusterMetrics({ cluster }: MemberMetrics): MetricSource[] {
  return [
    counter(
      "etcd_server_leader_changes_seen_total",
      "Leader changes seen.",
      () => cluster?.leaderChanges ?? 1,
    ),
    counter(
      "etcd_server_heartbeat_send_failures_total",
      "Heartbeats that were sent late.",
      () => cluster?.heartbeatSendFailures ?? 0,
    ),
    counter(
      "etcd_server_slow_read_indexes_total",
      "ReadIndex requests that were slow.",
      () => cluster?.slowReadIndexes ?? 0,
    ),
    counter(
      "etcd_server_read_indexes_failed_total",
      "ReadIndex requests that failed.",
      () => cluster?.readIndexesFailed ?? 0,
    ),
    counter(
      "etcd_server_learner_promote_successes",
      "Learners promoted while this member was the leader.",
      () => cluster?.learnerPromotions ?? 0,
    ),
    {
      name: "etcd_server_learner_promote_failures",
      help: "Rejected learner promotions, by reason.",
      type: "counter",
      samples: () => [...(cluster?.learnerPromotionFailures ?? [])].map(failureSample),
    },
    gauge(
      "etcd_server_snapshot_apply_in_progress_total",
      "1 while a snapshot is being applied.",
      () => cluster?.snapshotsBeingApplied ?? 0,
    ),
    gauge(
      "holdfast_leader_priority",
      "This member's leader priority.",
      () => cluster?.leaderPriority ?? PRIORITY_DEFAULT,
    ),
    gauge(
      "holdfast_leader_held",
      "1 while this member leads because of move-leader, and priorities do not apply.",
      () => (cluster?.isLeaderHeld === true ? 1 : 0),
    ),
    counter(
      "holdfast_leader_transfers_total",
      "Leadership transfers from this member to one with a higher priority.",
      () => cluster?.priorityTransfers ?? 0,
    ),
  ];
}

/** Integrity and repair metrics, which etcd does not have (docs/design/integrity.md). */
function integrityMetrics(member: Member, metrics: MemberMetrics): MetricSource[] {
  const events = (
    name: string,
    help: string,
    kindName: (kind: string) => string,
  ): MetricSource => ({
    name,
    help,
    type: "counter",
    samples: () =>
      [...(metrics.repair?.events ?? [])].map(([kind, value]) => ({
        labels: { kind: kindName(kind) },
        value,
      })),
  });
  return [
    gauge("holdfast_quarantined", "1 while this member is quarantined.", () =>
      member.isQuarantined ? 1 : 0,
    ),
    counter(
      "holdfast_digest_mismatch_total",
      "State digest mismatches detected.",
      () => metrics.repair?.mismatches ?? 0,
    ),
    gauge(
      "holdfast_digest_index",
      "Last index included in the state digest.",
      () => member.stateDigest?.index ?? 0,
    ),
    counter(
      "holdfast_verified_bytes_total",
      "Bytes of store and WAL checked by the scrubber.",
      () => metrics.repair?.verifiedBytes ?? 0,
    ),
    counter(
      "holdfast_verify_passes_total",
      "Completed scrubber passes over store and WAL.",
      () => metrics.repair?.verifyPasses ?? 0,
    ),
    gauge(
      "holdfast_maintenance_limit_bytes_per_second",
      "Current rate limit of each backup, repair transfer, scrubber pass and compaction; 0 if none.",
      () => {
        const limit = metrics.pacing?.bytesPerSecond ?? Infinity;
        return limit === Infinity ? 0 : limit;
      },
    ),
    counter(
      "holdfast_maintenance_slowdowns_total",
      "Intervals of 100 ms in which maintenance was slowed down because clients were delayed.",
      () => metrics.pacing?.slowdowns ?? 0,
    ),
    counter(
      "holdfast_maintenance_paused_seconds_total",
      "Time that maintenance has paused between its steps.",
      () => (metrics.pacing?.pausedMs ?? 0) / 1000,
    ),
    events("holdfast_repair_events_total", "Integrity and repair events, by kind.", eventKindName),
    events(
      "holdfast_care_events_total",
      "Alias of holdfast_repair_events_total, with the kinds as they are stored.",
      (kind) => kind,
    ),
  ];
}

function failureSample([id, value]: [string, number]): Sample {
  return { labels: { Reason: errors[id as ErrorId]?.message ?? id }, value };
}

function storeMetrics(member: Member, metrics: MemberMetrics): MetricSource[] {
  return [
    gauge(
      "etcd_mvcc_db_total_size_in_bytes",
      "Size of the database file.",
      () => member.status().dbSizeBytes,
    ),
    gauge(
      "etcd_mvcc_db_total_size_in_use_in_bytes",
      "Bytes in use in the database file.",
      () => member.status().dbSizeInUseBytes,
    ),
    counter("etcd_mvcc_put_total", "Keys put.", () => metrics.operations.puts),
    counter("etcd_mvcc_delete_total", "Keys deleted.", () => metrics.operations.deletes),
    counter("etcd_mvcc_txn_total", "Transactions applied.", () => metrics.operations.txns),
    counter("etcd_mvcc_range_total", "Range requests served.", () => metrics.operations.ranges),
    counter("etcd_debugging_mvcc_put_total", "Keys put.", () => metrics.operations.puts),
    gauge(
      "etcd_debugging_mvcc_total_put_size_in_bytes",
      "Bytes of keys and values put.",
      () => metrics.store.putBytes,
    ),
    gauge(
      "etcd_mvcc_db_open_read_transactions",
      "Long reads that hold a revision against compaction.",
      () => metrics.store.pinnedReads,
    ),
    gauge(
      "etcd_debugging_auth_revision",
      "Revision of the users and roles.",
      () => metrics.authRevision,
    ),
    gauge("etcd_debugging_mvcc_keys_total", "Keys in the store.", () => metrics.keys),
    gauge(
      "etcd_debugging_mvcc_current_revision",
      "Current revision of the store.",
      () => member.currentRevision,
    ),
    gauge(
      "etcd_debugging_mvcc_compact_revision",
      "Revision of the last compaction.",
      () => metrics.compactRevision,
    ),
  ];
}

function compactionMetrics({ store, compactionPauseMs }: MemberMetrics): MetricSource[] {
  return [
    counter(
      "etcd_debugging_mvcc_db_compaction_keys_total",
      "Revisions of keys deleted by compaction.",
      () => store.droppedRecords,
    ),
    histogramOf(
      "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds",
      "Duration of compaction steps that delete records.",
      compactionPauseMs.delete,
    ),
    histogramOf(
      "etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds",
      "Duration of compaction steps in the key index.",
      compactionPauseMs.index,
    ),
  ];
}

function diskMetrics(metrics: MemberMetrics): MetricSource[] {
  return [
    histogramOf(
      "etcd_disk_wal_fsync_duration_seconds",
      "Latency of durable WAL writes.",
      metrics.fsyncSeconds,
    ),
    histogramOf(
      "etcd_disk_wal_write_duration_seconds",
      "Equal to the fsync duration: one system call writes and syncs.",
      metrics.fsyncSeconds,
    ),
    histogramOf(
      "etcd_disk_backend_commit_duration_seconds",
      "Latency of backend commits.",
      metrics.commitSeconds,
    ),
    histogramOf(
      "etcd_snap_db_save_total_duration_seconds",
      "Time to receive and save a peer's snapshot file.",
      metrics.snapshotSaveSeconds,
    ),
    gauge("etcd_disk_defrag_inflight", "1 during a defragmentation.", () =>
      metrics.isDefragmenting ? 1 : 0,
    ),
    counter(
      "etcd_disk_wal_write_bytes_total",
      "Bytes written to the WAL.",
      () => metrics.walWriteBytes.value,
    ),
  ];
}

function capacityMetrics({ stateBytes, diskSpace }: MemberMetrics): MetricSource[] {
  const state = gauge(
    "holdfast_memory_state_bytes",
    "Memory of the key index, leases and v2 keys.",
    () => stateBytes,
  );
  if (diskSpace === undefined) return [state];
  const { freeBytes, totalBytes } = diskSpace;
  return [
    state,
    gauge("holdfast_disk_free_bytes", "Free space on the store's disk.", () => freeBytes),
    gauge("holdfast_disk_size_bytes", "Size of the store's disk.", () => totalBytes),
    gauge("holdfast_disk_reserve_bytes", "Free space below which NOSPACE is raised.", () =>
      diskReserveOf(totalBytes),
    ),
  ];
}

function watchMetrics(metrics: MemberMetrics): MetricSource[] {
  return [
    gauge(
      "etcd_debugging_mvcc_watch_stream_total",
      "Open watch streams.",
      () => metrics.watch.streams,
    ),
    gauge("etcd_debugging_mvcc_watcher_total", "Active watchers.", () => metrics.watch.watchers),
    gauge(
      "etcd_debugging_mvcc_slow_watcher_total",
      "Watchers that are catching up from history.",
      () => metrics.watch.slowWatchers,
    ),
    counter(
      "etcd_debugging_mvcc_events_total",
      "Events sent to watches.",
      () => metrics.watch.eventsSent,
    ),
    gauge(
      "etcd_debugging_mvcc_pending_events_total",
      "Watch events waiting to be sent.",
      () => metrics.watch.pendingChanges,
    ),
  ];
}

function leaseMetrics(metrics: MemberMetrics): MetricSource[] {
  return [
    counter(
      "etcd_debugging_lease_granted_total",
      "Leases granted.",
      () => metrics.operations.leasesGranted,
    ),
    counter(
      "etcd_debugging_lease_revoked_total",
      "Leases revoked.",
      () => metrics.operations.leasesRevoked,
    ),
    histogramOf(
      "etcd_debugging_lease_ttl_total",
      "TTLs of granted leases, in seconds.",
      metrics.leaseTtlSeconds,
    ),
    counter("etcd_debugging_lease_renewed_total", "Leases renewed.", () => metrics.leases.renewed),
    counter(
      "etcd_debugging_server_lease_expired_total",
      "Leases that expired.",
      () => metrics.leases.expired,
    ),
  ];
}

function checkMetrics(counts: CheckCounts): MetricSource[] {
  return [
    {
      name: "etcd_server_healthcheck",
      help: "1 if the last run of the check succeeded.",
      type: "gauge",
      samples: () =>
        [...counts.last].map(([key, isOk]) => {
          const [type = "", name = ""] = key.split(" ");
          return { labels: { type, name }, value: isOk ? 1 : 0 };
        }),
    },
    {
      name: "etcd_server_healthchecks_total",
      help: "Health checks by result.",
      type: "counter",
      samples: () =>
        [...counts.totals].map(([key, value]) => {
          const [type = "", name = "", status = ""] = key.split(" ");
          return { labels: { type, name, status }, value };
        }),
    },
  ];
}

export function healthMetrics(page: { successes: number; failures: number }): MetricSource[] {
  return [
    counter("etcd_server_health_success", "Successful /health checks.", () => page.successes),
    counter("etcd_server_health_failures", "Failed /health checks.", () => page.failures),
  ];
}
