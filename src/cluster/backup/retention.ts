/** The retention policy: which files of a chain can be removed. */
import type { Chain } from "./chain.ts";
import { IMAGES_MAX, PIECES_KEPT_MAX } from "./limits.ts";

/**
 * Returns the names of expired files, snapshots first. Keeps the newest snapshot that is at least
 * `retentionMs` old and everything after it, so that a restore can go back that far, unless that
 * exceeds the limits on file counts. The newest snapshot is always kept.
 */
export function expiredFiles(
  { images, pieces }: Chain,
  limits: { readonly nowMs: number; readonly retentionMs: number },
): string[] {
  const oldestMs = limits.nowMs - limits.retentionMs;
  let first = Math.max(0, images.length - IMAGES_MAX, firstWithinPieceLimit({ images, pieces }));
  let newestMs = 0;
  for (const [at, { timeMs }] of images.entries()) {
    // A time in the future means that the clock was ahead: the snapshot expires with the next one.
    if (timeMs > limits.nowMs) continue;
    // If the clock was behind, count the snapshot as no older than the one before it.
    newestMs = Math.max(newestMs, timeMs);
    if (newestMs <= oldestMs) first = Math.max(first, at);
  }
  const firstIndex = images[first]?.index ?? 0;
  const expired = [...images.slice(0, first), ...pieces.filter(({ last }) => last <= firstIndex)];
  return expired.map(({ name }) => name);
}

/** The position of the oldest snapshot that is followed by at most PIECES_KEPT_MAX WAL files. */
function firstWithinPieceLimit({ images, pieces }: Pick<Chain, "images" | "pieces">): number {
  const excess = pieces.at(-PIECES_KEPT_MAX - 1)?.last ?? 0;
  const at = images.findIndex(({ index }) => index >= excess);
  return at < 0 ? images.length - 1 : at;
}
