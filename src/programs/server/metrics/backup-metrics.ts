/** Metrics of scheduled backups. */
import type { BackupMetrics } from "#backup";
import { counter, gauge, type Metric, type MetricSource } from "#prometheus";

export function backupMetrics(metrics: BackupMetrics): MetricSource[] {
  return [...counters(metrics), ...gauges(metrics)];
}

function counters(metrics: BackupMetrics): Metric[] {
  return [
    counter(
      "holdfast_backup_snapshots_total",
      "Backup snapshots written.",
      () => metrics.snapshots,
    ),
    counter(
      "holdfast_backup_snapshot_failures_total",
      "Backup snapshots that failed.",
      () => metrics.snapshotFailures,
    ),
    counter(
      "holdfast_backup_snapshot_mismatches_total",
      "Backup snapshots that did not match the store.",
      () => metrics.snapshotMismatches,
    ),
    counter("holdfast_backup_log_segments_total", "WAL segments archived.", () => metrics.segments),
    counter(
      "holdfast_backup_log_failures_total",
      "Failed attempts to archive the WAL.",
      () => metrics.segmentFailures,
    ),
    counter(
      "holdfast_backup_log_gaps_total",
      "Times the WAL was purged before it was archived.",
      () => metrics.gaps,
    ),
    counter(
      "holdfast_backup_written_bytes_total",
      "Bytes of completed backup files.",
      () => metrics.bytesWritten,
    ),
  ];
}

function gauges(metrics: BackupMetrics): Metric[] {
  return [
    gauge(
      "holdfast_backup_last_snapshot_timestamp_seconds",
      "Unix time of the latest backup snapshot, or 0.",
      () => (metrics.lastSnapshot?.timeMs ?? 0) / 1000,
    ),
    gauge(
      "holdfast_backup_period_seconds",
      "Longest time between two backup snapshots, at the store's present size.",
      () => metrics.periodMs / 1000,
    ),
    gauge(
      "holdfast_backup_last_snapshot_revision",
      "Revision of the latest backup snapshot.",
      () => metrics.lastSnapshot?.revision ?? 0,
    ),
    gauge(
      "holdfast_backup_last_snapshot_duration_seconds",
      "Time taken by the latest backup snapshot.",
      () => metrics.lastSnapshotSeconds,
    ),
    gauge(
      "holdfast_backup_last_snapshot_bytes",
      "Size of the latest backup snapshot.",
      () => metrics.lastSnapshotBytes,
    ),
    gauge(
      "holdfast_backup_log_timestamp_seconds",
      "Unix time up to which the WAL is archived, or 0.",
      () => metrics.archivedTimeMs / 1000,
    ),
    gauge(
      "holdfast_backup_log_index",
      "Index of the last archived entry.",
      () => metrics.archivedIndex,
    ),
    gauge(
      "holdfast_backup_failing",
      "1 if backups fail or stall, or if a clone writes to their location.",
      () => Number((metrics.problem ?? metrics.timelineConflict ?? metrics.hold) !== undefined),
    ),
    gauge("holdfast_backup_uploading", "1 if this member uploads backups, 0 if it stands by.", () =>
      Number(metrics.isUploading),
    ),
    gauge(
      "holdfast_backup_oldest_timestamp_seconds",
      "Unix time of the oldest restorable state. 0 unless this member uploads.",
      () => (metrics.restorable?.oldestMs ?? 0) / 1000,
    ),
    gauge(
      "holdfast_backup_continuous_since_timestamp_seconds",
      "Unix time since which every revision is restorable. 0 unless this member uploads.",
      () => (metrics.restorable?.continuousSinceMs ?? 0) / 1000,
    ),
  ];
}
