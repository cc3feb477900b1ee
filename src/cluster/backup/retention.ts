/** The retention policy: which files of a chain can be removed. */
import type { Chain } from "./chain.ts";
import { SNAPSHOTS_MAX, SEGMENTS_KEPT_MAX } from "./limits.ts";

/**
 * Returns the names of expired files, snapshots first. Keeps the newest snapshot that is at least
 * `retentionMs` old and everything after it, so that a restore can go back that far, unless that
 * exceeds the limits on file counts. The newest snapshot is always kept.
 */
export function expiredFiles(
  { snapshots, segments }: Chain,
  limits: { readonly nowMs: number; readonly retentionMs: number },
): string[] {
  const oldestMs = limits.nowMs - limits.retentionMs;
  let first = Math.max(
    0,
    snapshots.length - SNAPSHOTS_MAX,
    firstWithinSegmentLimit({ snapshots, segments }),
  );
  let newestMs = 0;
  for (const [at, { timeMs }] of snapshots.entries()) {
    // A snapshot dated in the future (the clock was ahead) expires with the snapshot after it.
    if (timeMs > limits.nowMs) continue;
    // If the clock was behind, count the snapshot as no older than the one before it.
    newestMs = Math.max(newestMs, timeMs);
    if (newestMs <= oldestMs) first = Math.max(first, at);
  }
  const firstIndex = snapshots[first]?.index ?? 0;
  const expired = [
    ...snapshots.slice(0, first),
    ...segments.filter(({ last }) => last <= firstIndex),
  ];
  return expired.map(({ name }) => name);
}

/** The position of the oldest snapshot that is followed by at most SEGMENTS_KEPT_MAX WAL files. */
function firstWithinSegmentLimit({
  snapshots,
  segments,
}: Pick<Chain, "snapshots" | "segments">): number {
  const excess = segments.at(-SEGMENTS_KEPT_MAX - 1)?.last ?? 0;
  const at = snapshots.findIndex(({ index }) => index >= excess);
  return at < 0 ? snapshots.length - 1 : at;
}
