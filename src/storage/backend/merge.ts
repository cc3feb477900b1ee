import { compareBytes } from "#base";
import type { OverlayCursor } from "./overlay.ts";
import type { Row } from "./types.ts";

/** Returns the next stored row in key order, or undefined at the end. */
export type RowSource = () => Row | undefined;

/**
 * Merges the writes still in memory (`cursors`, newest first) with the stored rows. The newest
 * operation on a key wins, and a delete hides older values.
 */
export function mergeRows(
  source: RowSource,
  cursors: readonly OverlayCursor[],
  hi: Buffer | undefined,
  bounds: { readonly limit: number; readonly bytesMax: number },
): Row[] {
  const rows: Row[] = [];
  let bytes = 0;
  let stored = source();
  let newest = leastOf(cursors, hi);
  while (rows.length < bounds.limit) {
    const key = newest?.key;
    const order = key === undefined ? 1 : stored === undefined ? -1 : compareBytes(key, stored.key);
    let row = stored;
    if (order > 0 && row === undefined) break;
    if (order >= 0) stored = source();
    if (order <= 0 && key !== undefined) {
      const value = newest?.value();
      row = value && { key: Buffer.from(key), value };
      for (const cursor of cursors) {
        if (cursor.key !== undefined && compareBytes(cursor.key, key) === 0) cursor.advance();
      }
      newest = leastOf(cursors, hi);
    }
    if (row === undefined) continue;
    bytes += row.value.length;
    if (rows.length > 0 && bytes > bounds.bytesMax) break;
    rows.push(row);
  }
  return rows;
}

/** The first of the cursors that have the lowest key, if that is below `hi`. */
function leastOf(
  cursors: readonly OverlayCursor[],
  hi: Buffer | undefined,
): OverlayCursor | undefined {
  let least: OverlayCursor | undefined;
  for (const cursor of cursors) {
    const bound = least?.key ?? hi;
    if (cursor.key === undefined) continue;
    if (bound === undefined || compareBytes(cursor.key, bound) < 0) least = cursor;
  }
  return least;
}
