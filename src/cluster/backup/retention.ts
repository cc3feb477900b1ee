/** The retention rule: which backup files can be removed. Pure, and based on names alone. */
import { type BackupFile, type Chain, compareSnapshots, type SnapshotFile } from "./chain.ts";
import { SEGMENTS_KEPT_MAX, SNAPSHOTS_MAX } from "./limits.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** The length of each tier's interval. Months count with their shortest. */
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
  /** Single snapshots that are kept for longer. */
  readonly retentionTiers?: readonly RetentionTier[];
  /** The interval between snapshots. */
  readonly periodMs: number;
}

type Files = Pick<Chain, "snapshots" | "segments">;

/**
 * Returns the expired files of `chains`, which must be of one history: a restore may combine them.
 *
 * It keeps the newest snapshot that is at least `retentionMs` old and everything after it, unless
 * that exceeds the limits on the files of one directory, and the snapshots that the tiers select.
 * The snapshot with the highest index and the WAL after it are always kept.
 */
export function expiredFiles(
  chains: readonly Files[],
  policy: RetentionPolicy,
  nowMs: number,
): Set<BackupFile> {
  const expired = new Set<BackupFile>();
  if (policy.retentionMs === Infinity) return expired;
  const snapshots = chains.flatMap((chain) => chain.snapshots).sort(compareSnapshots);
  const first = Math.max(
    windowStart(snapshots, nowMs, policy.retentionMs),
    ...chains.map((chain) => firstWithinLimits(snapshots, chain)),
  );
  const tiers = policy.retentionTiers ?? [];
  const kept = new Set(tiers.flatMap((tier) => keptBy(tier, snapshots, policy.periodMs, nowMs)));
  for (const snapshot of snapshots.slice(0, first)) if (!kept.has(snapshot)) expired.add(snapshot);
  const firstIndex = snapshots[first]?.index ?? 0;
  for (const { segments } of chains) {
    for (const segment of segments) if (segment.last <= firstIndex) expired.add(segment);
  }
  return expired;
}

/** The position of the newest snapshot that is at least `retentionMs` old, or 0. */
function windowStart(
  snapshots: readonly SnapshotFile[],
  nowMs: number,
  retentionMs: number,
): number {
  let first = 0;
  let newestMs = 0;
  for (const [at, { timeMs }] of snapshots.entries()) {
    // A snapshot dated in the future (the clock was ahead) expires with the snapshot after it.
    if (timeMs > nowMs) continue;
    // If the clock was behind, count the snapshot as no older than the one before it.
    newestMs = Math.max(newestMs, timeMs);
    if (newestMs <= nowMs - retentionMs) first = at;
  }
  return first;
}

/** The position in `all` of the oldest snapshot from which on `chain` is within the file limits. */
function firstWithinLimits(all: readonly SnapshotFile[], chain: Files): number {
  const excess = chain.segments.at(-SEGMENTS_KEPT_MAX - 1)?.last ?? 0;
  const bySegments = all.findIndex(({ index }) => index >= excess);
  const oldest = chain.snapshots.at(-SNAPSHOTS_MAX - 1);
  const bySnapshots = oldest === undefined ? 0 : all.indexOf(oldest) + 1;
  return Math.max(bySegments < 0 ? all.length - 1 : bySegments, bySnapshots);
}

/**
 * The snapshots that a tier keeps. Their age is the sum of the steps from each to the next, and a
 * step counts for at most two intervals. So neither a clock that jumps ahead nor a long time
 * without backups empties the tier.
 */
function keptBy(
  { every, keepMs }: RetentionTier,
  snapshots: readonly SnapshotFile[],
  periodMs: number,
  nowMs: number,
): SnapshotFile[] {
  const stepMsMax = 2 * Math.max(TIER_INTERVAL_MS[every], periodMs);
  const kept: SnapshotFile[] = [];
  let ageMs = 0;
  let laterMs = nowMs;
  for (let at = snapshots.length - 1; at >= 0 && kept.length < SNAPSHOTS_MAX; at -= 1) {
    const snapshot = snapshots[at] as SnapshotFile;
    const before = snapshots[at - 1];
    const interval = intervalOf(every, snapshot.timeMs);
    if (before === undefined || intervalOf(every, before.timeMs) !== interval) kept.push(snapshot);
    ageMs += Math.max(-stepMsMax, Math.min(stepMsMax, laterMs - snapshot.timeMs));
    laterMs = snapshot.timeMs;
    // Like the window, a tier reaches back at least `keepMs`, so it ends with an older snapshot.
    if (ageMs >= keepMs && kept.at(-1) === snapshot) break;
  }
  return kept;
}

/** The number of the hour, day, week or month that contains `timeMs`. Weeks start on Monday. */
function intervalOf(every: RetentionTier["every"], timeMs: number): number {
  if (every === "monthly") {
    const date = new Date(timeMs);
    return date.getUTCFullYear() * 12 + date.getUTCMonth();
  }
  // 1 January 1970 was a Thursday.
  return Math.floor((timeMs + 3 * DAY_MS) / TIER_INTERVAL_MS[every]);
}
