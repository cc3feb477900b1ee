/** Metrics of scheduled backups. */
import type { BackupMetrics } from "#backup";
import { formerMetricName } from "#base";
import { counter, gauge, type MetricSource, withAlias } from "#prometheus";

export function backupMetrics(metrics: BackupMetrics): MetricSource[] {
  const one = (name: string, help: string, read: () => number) =>
    counter(`holdfast_backup_${name}_total`, help, read);
  const now = (name: string, help: string, read: () => number) =>
    gauge(`holdfast_backup_${name}`, help, read);
  const sources = [
    one("snapshots", "Backup snapshots written.", () => metrics.snapshots),
    one("snapshot_failures", "Backup snapshots that failed.", () => metrics.snapshotFailures),
    one(
      "snapshot_mismatches",
      "Backup snapshots that did not match the store.",
      () => metrics.snapshotMismatches,
    ),
    one("log_segments", "WAL segments archived.", () => metrics.segments),
    one("log_failures", "Failed attempts to archive the WAL.", () => metrics.segmentFailures),
    one("log_gaps", "Times the WAL was purged before it was archived.", () => metrics.gaps),
    one("written_bytes", "Bytes of completed backup files.", () => metrics.bytesWritten),
    now(
      "last_snapshot_timestamp_seconds",
      "Unix time of the latest backup snapshot, or 0.",
      () => (metrics.lastSnapshot?.timeMs ?? 0) / 1000,
    ),
    now(
      "period_seconds",
      "Longest time between two backup snapshots, at the store's present size.",
      () => metrics.periodMs / 1000,
    ),
    now(
      "last_snapshot_revision",
      "Revision of the latest backup snapshot.",
      () => metrics.lastSnapshot?.revision ?? 0,
    ),
    now(
      "last_snapshot_duration_seconds",
      "Time taken by the latest backup snapshot.",
      () => metrics.lastSnapshotSeconds,
    ),
    now(
      "last_snapshot_bytes",
      "Size of the latest backup snapshot.",
      () => metrics.lastSnapshotBytes,
    ),
    now(
      "log_timestamp_seconds",
      "Unix time up to which the WAL is archived, or 0.",
      () => metrics.archivedTimeMs / 1000,
    ),
    now("log_index", "Index of the last archived entry.", () => metrics.archivedIndex),
    now("failing", "1 if backups fail or stall, or if a clone writes to their location.", () =>
      Number((metrics.problem ?? metrics.divergence ?? metrics.hold) !== undefined),
    ),
    now("uploading", "1 if this member uploads backups, 0 if it stands by.", () =>
      Number(metrics.isUploading),
    ),
    now(
      "oldest_timestamp_seconds",
      "Unix time of the oldest restorable state. 0 unless this member uploads.",
      () => (metrics.restorable?.oldestMs ?? 0) / 1000,
    ),
    now(
      "continuous_since_timestamp_seconds",
      "Unix time from which on every revision is restorable. 0 unless this member uploads.",
      () => (metrics.restorable?.continuousSinceMs ?? 0) / 1000,
    ),
  ];
  return sources.flatMap(withFormerName);
}

function withFormerName(source: ReturnType<typeof gauge>): MetricSource | readonly MetricSource[] {
  const formerName = formerMetricName(source.name);
  return formerName === source.name ? source : withAlias(formerName, source);
}
