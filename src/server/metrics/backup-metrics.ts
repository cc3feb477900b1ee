/** Metrics of scheduled backups, and none without them. */
import type { BackupMetrics } from "../../backup/index.ts";
import { counter, gauge, type MetricSource } from "../../monitoring/index.ts";

export function backupMetrics(measures: BackupMetrics | undefined): MetricSource[] {
  if (measures === undefined) return [];
  const one = (name: string, help: string, read: () => number): MetricSource =>
    counter(`holdfast_backup_${name}_total`, help, read);
  const now = (name: string, help: string, read: () => number): MetricSource =>
    gauge(`holdfast_backup_${name}`, help, read);
  return [
    one("images", "Backup snapshots written and verified.", () => measures.images),
    one("image_failures", "Backup snapshots that failed.", () => measures.imageFailures),
    one(
      "image_mismatches",
      "Backup snapshots that did not match the store.",
      () => measures.imageMismatches,
    ),
    one("log_pieces", "WAL segments archived.", () => measures.pieces),
    one("log_failures", "Failed attempts to archive the WAL.", () => measures.pieceFailures),
    one("log_gaps", "Times the WAL was purged before it was archived.", () => measures.gaps),
    one("written_bytes", "Bytes of completed backup files.", () => measures.bytesWritten),
    now(
      "last_image_timestamp_seconds",
      "Unix time of the latest backup snapshot, or 0.",
      () => (measures.lastImage?.timeMs ?? 0) / 1000,
    ),
    now(
      "last_image_revision",
      "Revision of the latest backup snapshot.",
      () => measures.lastImage?.revision ?? 0,
    ),
    now(
      "last_image_duration_seconds",
      "Time taken by the latest backup snapshot.",
      () => measures.lastImageSeconds,
    ),
    now("last_image_bytes", "Size of the latest backup snapshot.", () => measures.lastImageBytes),
    now(
      "log_timestamp_seconds",
      "Unix time up to which the WAL is archived, or 0.",
      () => measures.archivedTimeMs / 1000,
    ),
    now("log_index", "Index of the last archived entry.", () => measures.archivedIndex),
  ];
}
