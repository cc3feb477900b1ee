/** Fixed limits of backups. What the operator can configure is in BackupSettings. */

/**
 * How often to poll the Raft log for entries to archive. It must be short enough that a busy member
 * has not yet dropped them from its log.
 */
const COLLECT_MS = 1_000;
/**
 * Returns how often to poll the Raft log. A WAL file is due every `logPeriodMs`, so a short period
 * needs more frequent polls to complete each file on time.
 */
export function collectMsFor(logPeriodMs: number): number {
  return Math.min(COLLECT_MS, Math.max(50, logPeriodMs / 4));
}
/** Maximum size of one read from the log. */
export const COLLECT_BYTES = 512 * 1024;
/** An archived WAL file is completed at this size, even if its period has not ended. */
export const ARCHIVE_BUFFER_BYTES = 16 * 1024 * 1024;
/**
 * The delay and number of retries of a failed snapshot. After the last retry, the next attempt
 * comes with the next snapshot period.
 */
export const RETRY_MS = 15_000;
export const RETRIES_MAX = 4;
/**
 * How long a member waits to learn the cluster's incarnation, which names its backup directory.
 * After that, it names the directory after the cluster ID.
 */
export const INCARNATION_WAIT_MS = 30_000;
/** How often a member lists the backup location to check its contents. */
export const CHECK_MS = 30_000;
/** How many older backup files have their size verified in each periodic check. */
export const CHECK_FILES = 500;
/**
 * How often a member compares all backups in the location with its own Raft log. It does so only
 * while the location has a new directory, or backups from a copy of the cluster.
 */
export const SCAN_PERIOD_MS = 120_000;
/** A listing of recent files starts this much earlier than needed, since hosts' clocks differ. */
const CLOCK_MARGIN_MS = 60_000;
/** The `after` argument of `ObjectStore.list` that selects the files written since `timeMs`. */
export function listedAfter(timeMs: number): string {
  return new Date(Math.max(0, timeMs - CLOCK_MARGIN_MS)).toISOString();
}
/**
 * When entries are missing from the archived WAL, a snapshot is taken at once so that later writes
 * can be restored. This is the minimum interval between such snapshots.
 */
export const GAP_SNAPSHOT_MS = 60_000;
/**
 * Caps on the files in one directory, regardless of retention. Above them, the oldest snapshots are
 * removed, with the WAL files that only they need.
 */
export const SNAPSHOTS_MAX = 1_000;
export const SEGMENTS_KEPT_MAX = 100_000;
/**
 * The most WAL files after the newest snapshot. At this limit, archiving stops until a new snapshot
 * is taken.
 */
export const SEGMENTS_MAX = 100_000;
/**
 * After this many failed removals in a row, assume that deletion is forbidden, and pause pruning.
 */
export const PRUNE_FAILURES_MAX = 8;
export const PRUNE_PAUSE_MS = 3_600_000;
/** How long shutdown waits for the open WAL file to be completed. */
export const CLOSE_MS = 1_000;
/** A snapshot is abandoned if writing it makes no progress for this long. */
export const STALLED_MS = 60_000;
/**
 * A restore adds this to the highest revision in the backups, to exceed any revision that the lost
 * cluster reached after its last backup. It covers half a day at 20 000 writes/s, whereas the WAL
 * is archived within seconds.
 */
export const SAFE_BUMP = 1_000_000_000;

/**
 * The longest retention window in which every revision stays restorable under constant writes,
 * given SNAPSHOTS_MAX and SEGMENTS_KEPT_MAX.
 */
export function windowMaxMs(periodMs: number, logPeriodMs: number): number {
  return Math.min(SNAPSHOTS_MAX * periodMs, SEGMENTS_KEPT_MAX * logPeriodMs);
}
