/** The metrics of the core, under etcd's names where it has them. */
import { type ErrorId, errors } from "#errors";
import { counter, gauge, histogramOf, type MetricSource, type MetricSample } from "#prometheus";
import type { Core } from "./core.ts";
import type { EntryApplier } from "./entry-applier.ts";
import { repairMetrics } from "./repair/metrics.ts";

export function coreMetrics(core: Core, { operations }: EntryApplier): MetricSource[] {
  return [
    ...proposalMetrics(core),
    ...schedulerMetrics(core),
    ...clusterMetrics(core),
    ...storeMetrics(core, operations),
    ...maintenanceMetrics(core),
    ...diskMetrics(core),
    ...watchMetrics(core),
    ...repairMetrics(core),
  ];
}

function proposalMetrics({ driver, raft, proposer }: Core): MetricSource[] {
  return [
    gauge(
      "etcd_server_proposals_committed_total",
      "Index of the last committed entry.",
      () => raft.committed,
    ),
    gauge(
      "etcd_server_proposals_applied_total",
      "Index of the last applied entry.",
      () => raft.applied,
    ),
    gauge(
      "etcd_server_proposals_pending",
      "Proposals waiting for a result.",
      () => driver.proposals.size,
    ),
    counter("etcd_server_proposals_failed_total", "Proposals that failed.", () => proposer.failed),
  ];
}

function schedulerMetrics({ scheduler, driver }: Core): MetricSource[] {
  const byQueue = (thread: number, proposals: number): MetricSample[] => [
    { labels: { queue: "main_thread" }, value: thread },
    { labels: { queue: "proposals" }, value: proposals },
  ];
  return [
    {
      name: "holdfast_scheduler_waiting",
      help: "Requests and slices of work that wait for their turn, by queue.",
      type: "gauge",
      samples: () => byQueue(scheduler.waiting, driver.proposals.waiting),
    },
    {
      name: "holdfast_scheduler_refused_total",
      help: "Requests of the heaviest client that were refused because a queue was full, by queue.",
      type: "counter",
      samples: () => byQueue(scheduler.refused, driver.proposals.shed),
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
      () => driver.window.size,
    ),
  ];
}

function clusterMetrics({ cluster, driver, snapshots }: Core): MetricSource[] {
  return [
    counter(
      "etcd_server_leader_changes_seen_total",
      "Leader changes seen.",
      () => cluster.leadership.changes,
    ),
    counter(
      "etcd_server_slow_read_indexes_total",
      "ReadIndex requests that were slow.",
      () => driver.reads.slow,
    ),
    counter(
      "etcd_server_read_indexes_failed_total",
      "ReadIndex requests that failed.",
      () => driver.reads.failed,
    ),
    counter(
      "etcd_server_learner_promote_successes",
      "Learners promoted while this member was the leader.",
      () => cluster.changes.promotions,
    ),
    {
      name: "etcd_server_learner_promote_failures",
      help: "Rejected learner promotions, by reason.",
      type: "counter",
      samples: () => [...cluster.changes.promotionFailures].map(failureSample),
    },
    gauge(
      "etcd_server_snapshot_apply_in_progress_total",
      "1 while a snapshot is being applied.",
      () => Number(snapshots.isInstalling),
    ),
  ];
}

function failureSample([id, value]: [string, number]): MetricSample {
  return { labels: { Reason: errors[id as ErrorId]?.message ?? id }, value };
}

function storeMetrics(
  { state, reads }: Core,
  operations: EntryApplier["operations"],
): MetricSource[] {
  const { backend, store, stateBytes } = state.current;
  return [
    gauge(
      "etcd_mvcc_db_total_size_in_bytes",
      "Size of the database file.",
      () => backend.sizeBytes().total,
    ),
    gauge(
      "etcd_mvcc_db_total_size_in_use_in_bytes",
      "Bytes in use in the database file.",
      () => backend.sizeBytes().inUse,
    ),
    counter("etcd_mvcc_put_total", "Keys put.", () => operations.puts),
    counter("etcd_mvcc_delete_total", "Keys deleted.", () => operations.deletes),
    counter("etcd_mvcc_txn_total", "Transactions applied.", () => operations.txns),
    counter("etcd_mvcc_range_total", "Range requests served.", () => reads.ranges),
    counter("etcd_debugging_mvcc_put_total", "Keys put.", () => operations.puts),
    gauge(
      "etcd_debugging_mvcc_total_put_size_in_bytes",
      "Bytes of keys and values put.",
      () => store.stats.putBytes,
    ),
    gauge(
      "etcd_mvcc_db_open_read_transactions",
      "Long reads that hold a revision against compaction.",
      () => store.stats.pinnedReads,
    ),
    gauge("etcd_debugging_mvcc_keys_total", "Keys in the store.", () => store.keyCount),
    gauge(
      "etcd_debugging_mvcc_current_revision",
      "Current revision of the store.",
      () => store.currentRevision,
    ),
    gauge(
      "etcd_debugging_mvcc_compact_revision",
      "Revision of the last compaction.",
      () => store.compactRevision,
    ),
    gauge(
      "holdfast_memory_state_bytes",
      "Memory of the key index, leases and v2 keys.",
      () => stateBytes,
    ),
  ];
}

function maintenanceMetrics({ state, recovered }: Core): MetricSource[] {
  const { store, compactionWorker } = state.current;
  const { bytesPerSecond, slowdowns, pausedMs } = recovered.maintenancePacer.metrics;
  return [
    counter(
      "etcd_debugging_mvcc_db_compaction_keys_total",
      "Revisions of keys deleted by compaction.",
      () => store.stats.droppedRecords,
    ),
    histogramOf(
      "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds",
      "Duration of compaction steps that delete records.",
      compactionWorker.deletePauseMs,
    ),
    histogramOf(
      "etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds",
      "Duration of compaction steps in the key index.",
      compactionWorker.indexPauseMs,
    ),
    gauge(
      "holdfast_maintenance_limit_bytes_per_second",
      "Rate limit of each backup, repair transfer, scrubber pass and compaction; 0 if none.",
      () => (bytesPerSecond === Infinity ? 0 : bytesPerSecond),
    ),
    counter(
      "holdfast_maintenance_slowdowns_total",
      "Intervals of 100 ms in which maintenance was slowed down because clients were delayed.",
      () => slowdowns,
    ),
    counter(
      "holdfast_maintenance_paused_seconds_total",
      "Time that maintenance has paused between its steps.",
      () => pausedMs / 1000,
    ),
  ];
}

function diskMetrics({ state, snapshots, recovered }: Core): MetricSource[] {
  const { fsyncSeconds, writeBytes } = recovered.wal.metrics;
  return [
    histogramOf(
      "etcd_disk_wal_fsync_duration_seconds",
      "Latency of durable WAL writes.",
      fsyncSeconds,
    ),
    histogramOf(
      "etcd_disk_wal_write_duration_seconds",
      "Equal to the fsync duration: one system call writes and syncs.",
      fsyncSeconds,
    ),
    histogramOf(
      "etcd_disk_backend_commit_duration_seconds",
      "Latency of backend commits.",
      state.current.pacer.commitSeconds,
    ),
    histogramOf(
      "etcd_snap_db_save_total_duration_seconds",
      "Time to receive and save a peer's snapshot file.",
      snapshots.saveSeconds,
    ),
    histogramOf(
      "etcd_disk_backend_defrag_blocking_duration_seconds",
      "Time for which a defragmentation held back the store's commits. Requests go on meanwhile.",
      state.current.defragBlockingSeconds,
    ),
    gauge("etcd_disk_defrag_inflight", "1 during a defragmentation.", () =>
      Number(state.current.isDefragmenting),
    ),
    counter("etcd_disk_wal_write_bytes_total", "Bytes written to the WAL.", () => writeBytes.value),
  ];
}

function watchMetrics({ watch }: Core): MetricSource[] {
  const { stats } = watch.hub;
  return [
    gauge("etcd_debugging_mvcc_watch_stream_total", "Open watch streams.", () => stats.streams),
    gauge("etcd_debugging_mvcc_watcher_total", "Active watchers.", () => stats.watchers),
    gauge(
      "etcd_debugging_mvcc_slow_watcher_total",
      "Watchers that are catching up from history.",
      () => stats.slowWatchers,
    ),
    counter("etcd_debugging_mvcc_events_total", "Events sent to watches.", () => stats.eventsSent),
    gauge(
      "etcd_debugging_mvcc_pending_events_total",
      "Watch events waiting to be sent.",
      () => stats.pendingChanges,
    ),
  ];
}
