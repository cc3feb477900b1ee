/**
 * The retention rule: which backup files can be removed. Pure.
 *
 * The time in a file's name may come from a wrong clock, so it is never enough to expire the file.
 * Instead, a snapshot's age is the sum of the time steps between consecutive snapshots since then.
 * Each step is capped at the snapshot period, which a monotonic timer measured. So neither a clock
 * that jumps ahead nor a long time without backups can expire the whole retention window.
 */
import {
  type BackupFile,
  type Chain,
  compareSnapshots,
  type SnapshotFile,
} from "../location/chain.ts";
import { SEGMENTS_KEPT_MAX, SNAPSHOTS_MAX } from "../limits.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** The length of each tier's interval. A month is taken as 28 days. */
const TIER_INTERVAL_MS = {
  hourly: HOUR_MS,
  daily: DAY_MS,
  weekly: 7 * DAY_MS,
  monthly: 28 * DAY_MS,
} as const;

/** Keeps the first snapshot of each hour, day, week or month in UTC, for `keepMs`. */
export interface RetentionTier {
  readonly every: keyof typeof TIER_INTERVAL_MS;
  readonly keepMs: number;
}

export interface RetentionPolicy {
  /** How far back every revision can be restored. Infinity: nothing is ever removed. */
  readonly retentionMs: number;
  /** Rules for keeping individual snapshots beyond `retentionMs`. */
  readonly retentionTiers?: readonly RetentionTier[];
  /** The interval between snapshots. */
  readonly periodMs: number;
}

type Files = Pick<Chain, "snapshots" | "segments">;

export interface Now {
  readonly wallMs: number;
  /** The time since the caller first listed the snapshot, by its monotonic clock. */
  readonly knownMs: (snapshot: SnapshotFile) => number;
}

/**
 * Returns the expired files of `chains`. The chains must belong to one timeline, since a restore
 * may combine their files.
 *
 * The newest snapshot that is at least `retentionMs` old is kept with all later files, as far as
 * the limits on files per directory allow. Snapshots selected by a retention tier are kept too. The
 * snapshot with the highest index and the WAL after it are always kept.
 */
export function expiredFiles(
  chains: readonly Files[],
  policy: RetentionPolicy,
  now: Now,
): Set<BackupFile> {
  const expired = new Set<BackupFile>();
  if (policy.retentionMs === Infinity) return expired;
  const snapshots = chains.flatMap((chain) => chain.snapshots).sort(compareSnapshots);
  const first = Math.max(
    windowStart(snapshots, policy, now),
    ...chains.map((chain) => firstWithinLimits(snapshots, chain)),
  );
  const tiers = policy.retentionTiers ?? [];
  const window = { first, periodMs: policy.periodMs, nowMs: now.wallMs };
  const kept = new Set(tiers.flatMap((tier) => keptBy(tier, snapshots, window)));
  for (const snapshot of snapshots.slice(0, first)) if (!kept.has(snapshot)) expired.add(snapshot);
  const firstIndex = snapshots[first]?.index ?? 0;
  for (const { segments } of chains) {
    for (const segment of segments) if (segment.last <= firstIndex) expired.add(segment);
  }
  return expired;
}

/**
 * Estimates each snapshot's age in milliseconds, by adding up the intervals between consecutive
 * snapshots from then until now.
 *
 * A clock jump can make an interval far too long or negative, so each interval is passed through
 * `counted`, which clamps it. `at` is the position of the snapshot that begins the interval. No
 * snapshot is reported as older than its predecessor.
 */
function agesOf(
  snapshots: readonly SnapshotFile[],
  nowMs: number,
  counted: (stepMs: number, at: number) => number,
): number[] {
  const ages = snapshots.map(() => 0);
  let ageMs = 0;
  let laterMs = nowMs;
  for (let at = snapshots.length - 1; at >= 0; at -= 1) {
    const { timeMs } = snapshots[at] as SnapshotFile;
    ageMs += counted(laterMs - timeMs, at);
    ages[at] = ageMs;
    laterMs = timeMs;
  }
  let leastMs = Infinity;
  return ages.map((one) => (leastMs = Math.min(leastMs, one)));
}

/**
 * Returns the position in `snapshots` where the retention window starts, which is at the newest
 * snapshot that is at least `retentionMs` old. Returns 0 if none is that old.
 */
function windowStart(
  snapshots: readonly SnapshotFile[],
  { retentionMs, periodMs }: RetentionPolicy,
  { wallMs, knownMs }: Now,
): number {
  // No later snapshot proves that a period has passed since the newest one, so cap its age at the
  // time since this process first listed it.
  const limitMs = (at: number): number =>
    at < snapshots.length - 1 ? periodMs : knownMs(snapshots[at] as SnapshotFile);
  const ages = agesOf(snapshots, wallMs, (stepMs, at) =>
    Math.max(0, Math.min(periodMs, limitMs(at), stepMs)),
  );
  // A snapshot is also old if `retentionMs` has passed on both the monotonic and the wall clock.
  // This lets files expire while no new snapshot succeeds, as on a full disk.
  const isOld = (snapshot: SnapshotFile, at: number): boolean =>
    (ages[at] as number) >= retentionMs ||
    Math.min(knownMs(snapshot), wallMs - snapshot.timeMs) >= retentionMs;
  return Math.max(0, snapshots.findLastIndex(isOld));
}

/**
 * The position in `all` of the oldest snapshot that can be kept without `chain` exceeding the file
 * limits.
 */
function firstWithinLimits(all: readonly SnapshotFile[], chain: Files): number {
  const excess = chain.segments.at(-SEGMENTS_KEPT_MAX - 1)?.last ?? 0;
  const bySegments = all.findIndex(({ index }) => index >= excess);
  const oldest = chain.snapshots.at(-SNAPSHOTS_MAX - 1);
  const bySnapshots = oldest === undefined ? 0 : all.indexOf(oldest) + 1;
  return Math.max(bySegments < 0 ? all.length - 1 : bySegments, bySnapshots);
}

/**
 * Returns the snapshots that a retention tier keeps, such as the first of each day.
 *
 * `first` is the position of the oldest snapshot in the retention window. Earlier snapshots have
 * been thinned out to one per tier interval. To limit the effect of a clock jump, the time between
 * two of them adds at most two intervals to their age. A backward jump subtracts at most as much.
 */
function keptBy(
  { every, keepMs }: RetentionTier,
  snapshots: readonly SnapshotFile[],
  { first, periodMs, nowMs }: { first: number; periodMs: number; nowMs: number },
): SnapshotFile[] {
  const stepMsMax = 2 * Math.max(TIER_INTERVAL_MS[every], periodMs);
  const ages = agesOf(snapshots, nowMs, (stepMs, at) =>
    Math.max(-stepMsMax, Math.min(at < first ? stepMsMax : periodMs, stepMs)),
  );
  const kept: SnapshotFile[] = [];
  for (let at = snapshots.length - 1; at >= 0 && kept.length < SNAPSHOTS_MAX; at -= 1) {
    const snapshot = snapshots[at] as SnapshotFile;
    const before = snapshots[at - 1];
    const interval = intervalOf(every, snapshot.timeMs);
    if (before !== undefined && intervalOf(every, before.timeMs) === interval) continue;
    kept.push(snapshot);
    // Stop after keeping one snapshot older than `keepMs`, so that the tier covers all of `keepMs`.
    if ((ages[at] as number) >= keepMs) break;
  }
  return kept;
}

/** The number of the hour, day, week or month that contains `timeMs`. Weeks start on Monday. */
function intervalOf(every: RetentionTier["every"], timeMs: number): number {
  if (every === "monthly") {
    const date = new Date(timeMs);
    return date.getUTCFullYear() * 12 + date.getUTCMonth();
  }
  // Shift by three days so that weeks start on Monday: January 1, 1970 was a Thursday.
  return Math.floor((timeMs + 3 * DAY_MS) / TIER_INTERVAL_MS[every]);
}
