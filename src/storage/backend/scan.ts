/** Reads a table of any size, one slice at a time. */
import type { Backend, PackedRows, ReadView, Row, Table } from "./types.ts";

/** The most rows that a scan reads before it yields to the event loop. */
export const SLICE_ROWS = 512;
/** The default limit on the total size of the values in one slice. */
const SLICE_BYTES = 256 * 1024;
const FIRST_KEY: Buffer = Buffer.alloc(0);
const ABOVE_REVISIONS = Buffer.of(0xff);
const ZERO = Buffer.alloc(1);

type RowSource = Pick<ReadView, "scan">;

export interface ScanOptions {
  /** Awaited after each slice, to let the event loop run. */
  readonly pause: () => Promise<void>;
  /** Reads each slice of table `key` ahead, so that the event loop does not wait for the disk. */
  readonly prefetcher?: Pick<Backend, "prefetchScan">;
  readonly lo?: Buffer;
  readonly hi?: Buffer | undefined;
  readonly sliceBytes?: number;
}

/** The lowest key above `key`, where the next slice begins. */
export function keyAfter(key: Buffer): Buffer {
  return Buffer.concat([key, ZERO]);
}

/** Yields the rows with lo <= key < hi. Blocks the event loop, so use it only to open a store. */
export function* scanAll(source: RowSource, table: Table, lo = FIRST_KEY, hi?: Buffer) {
  for (let from = lo; ;) {
    const rows = source.scan(table, from, hi, SLICE_ROWS, SLICE_BYTES);
    const last = rows.at(-1);
    if (last === undefined) return;
    yield* rows;
    from = keyAfter(last.key);
  }
}

/** The rows from `lo` on, in slices that are never empty. */
export async function* scanInSlices(
  source: RowSource,
  table: Table,
  { pause, prefetcher, lo = FIRST_KEY, hi, sliceBytes = SLICE_BYTES }: ScanOptions,
): AsyncGenerator<Row[], undefined> {
  for (let from = lo; ;) {
    if (table === "key") await prefetcher?.prefetchScan(from, SLICE_ROWS, sliceBytes);
    const rows = source.scan(table, from, hi, SLICE_ROWS, sliceBytes);
    const last = rows.at(-1);
    if (last === undefined) return;
    yield rows;
    from = keyAfter(last.key);
    await pause();
  }
}

/** Like `scanInSlices` for table `key`, but faster. Each slice is valid until the next is read. */
export async function* scanRecords(
  source: Pick<ReadView, "scan" | "packedRecords">,
  options: ScanOptions,
): AsyncGenerator<PackedRows, undefined> {
  let { lo = FIRST_KEY } = options;
  for await (const rows of source.packedRecords?.(lo, options.hi ?? ABOVE_REVISIONS) ?? []) {
    yield rows;
    lo = rows.nextKey;
    await options.pause();
  }
  // If the packed rows ended early, this scan reads the rest, or reports the corruption.
  for await (const rows of scanInSlices(source, "key", { ...options, lo })) {
    const parts = rows.flatMap(({ key, value }) => [key, value]);
    let end = 0;
    const ends = Uint32Array.from(parts, ({ length }) => (end += length));
    yield { bytes: Buffer.concat(parts), ends, nextKey: keyAfter(parts.at(-2) as Buffer) };
  }
}
