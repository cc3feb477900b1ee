/** Copies verified records into slices that can be handed from one thread to another. */
import { compareBytes, copyShort } from "#base";
import type { Decompressor } from "./compressed-record.ts";
import { verifiedValue } from "./lmdb-rows.ts";
import { PageScan } from "./page-scan.ts";
import type { TableRoot } from "./page-tree.ts";
import { keyAfter } from "./scan.ts";
import type { PackedRows } from "./types.ts";

/** The size limits of a slice, which the main thread processes without yielding. */
const SLICE = { bytes: 1024 * 1024, rows: 2048 };
/**
 * The most table scans that are kept open between slices. Beyond that, the open scans are dropped.
 * Each then seeks to its position again, which only costs time.
 */
const PASSES_MAX = 4;

/** Asks for the next records with lo <= key < hi. Keys are latin1 strings. */
export interface PackJob {
  readonly kind: "pack";
  /** Identifies one pass over the table. All requests of that pass have the same number. */
  readonly pass: number;
  readonly root: TableRoot;
  readonly lo: string;
  readonly hi: string;
  /** The memory of an earlier slice, to use again. */
  readonly memory: ArrayBuffer | undefined;
}

/** PackedRows in a form that can be transferred between threads. */
export interface PackedSlice {
  readonly memory: ArrayBuffer;
  readonly ends: Uint32Array;
  /** Whether no record of the range follows. */
  readonly isLast: boolean;
}

/** Yields the slices of one pass, and asks for each while the caller works on the one before. */
export async function* packedPass(
  pack: (job: PackJob) => Promise<PackedSlice | undefined>,
  { pass, root, lo, hi }: Pick<PackJob, "pass" | "root"> & Record<"lo" | "hi", Buffer>,
  isStopped = (): boolean => false,
): AsyncGenerator<PackedRows, void, void> {
  const job = { kind: "pack", pass, root, hi: hi.latin1Slice() } as const;
  let slice = await pack({ ...job, lo: lo.latin1Slice(), memory: undefined });
  let memory: ArrayBuffer | undefined;
  while (slice !== undefined && !isStopped()) {
    const { ends } = slice;
    const bytes = Buffer.from(slice.memory);
    const nextKey = keyAfter(bytes.subarray(ends.at(-3) ?? 0, ends.at(-2)));
    const next = slice.isLast ? undefined : pack({ ...job, lo: nextKey.latin1Slice(), memory });
    yield { bytes, ends, nextKey };
    memory = slice.memory;
    slice = await next;
  }
}

export class RowPacker {
  readonly #descriptor: number;
  readonly #decompressor: Decompressor | undefined;
  readonly #ends = new Uint32Array(2 * SLICE.rows);
  /** The open scan of each pass, positioned on the first row of the pass's next slice. */
  readonly #passes = new Map<number, PageScan>();

  constructor(descriptor: number, decompressor: Decompressor | undefined) {
    this.#descriptor = descriptor;
    this.#decompressor = decompressor;
  }

  /**
   * Reads and verifies the next slice of records, or returns undefined if none is left. Throws
   * CorruptRecord, DamagedTable or DamagedPages.
   */
  pack(job: PackJob): PackedSlice | undefined {
    const scan = this.#resume(job);
    if (scan === undefined) return undefined;
    const hi = Buffer.from(job.hi, "latin1");
    let bytes = Buffer.from(job.memory ?? new ArrayBuffer(2 * SLICE.bytes));
    let used = 0;
    let count = 0;
    while (compareBytes(scan.key, hi) < 0) {
      if (used >= SLICE.bytes || count === this.#ends.length) {
        if (this.#passes.size === PASSES_MAX) this.#passes.clear();
        this.#passes.set(job.pass, scan);
        break;
      }
      const { key } = scan;
      const value = verifiedValue(this.#decompressor, "key", key, scan.stored(), true);
      const end = used + key.length + value.length;
      if (end > bytes.length) {
        const larger = Buffer.from(new ArrayBuffer(SLICE.bytes + key.length + value.length));
        bytes.copy(larger, 0, 0, used);
        bytes = larger;
      }
      copyShort(key, bytes, used);
      bytes.set(value, used + key.length);
      this.#ends[count] = used + key.length;
      this.#ends[count + 1] = end;
      count += 2;
      used = end;
      if (!scan.next()) break;
    }
    if (count === 0) return undefined;
    const isLast = !this.#passes.has(job.pass);
    return { memory: bytes.buffer, ends: this.#ends.slice(0, count), isLast };
  }

  #resume({ pass, root, lo }: PackJob): PageScan | undefined {
    const kept = this.#passes.get(pass);
    if (this.#passes.delete(pass)) return kept;
    const scan = new PageScan({
      descriptor: this.#descriptor,
      root,
      lo: Buffer.from(lo, "latin1"),
    });
    return scan.next() ? scan : undefined;
  }
}
