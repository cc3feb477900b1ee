/**
 * Keeps the main thread from waiting for the disk when it reads table `key` of one store file
 * (docs/internals/storage.md).
 *
 * A cached record is read fastest straight from LMDB. So records are prefetched only while the
 * store is *cold*: from the first read that misses the page cache until many in a row have hit it.
 */
// The global `performance` is a getter that costs as much as reading the clock, so import it.
import { performance } from "node:perf_hooks";
import { type Wait, withinBudget } from "#base";
import type { ThreadMonitor } from "#thread";
import type { Decompressor } from "./compressed-record.ts";
import { unlessUnreadable } from "./errors.ts";
import { type PackedSlice, type PackJob, packedPass, RowPacker } from "./packed-rows.ts";
import type { TableRoot } from "./page-tree.ts";
import { PrefetchLane } from "./prefetch-lane.ts";
import { RecordPages } from "./record-pages.ts";
import type { PackedRows } from "./types.ts";

/**
 * A store larger than this is assumed to be uncached at first, and its scans are always prefetched.
 */
const LARGE_BYTES = 64 * 1024 * 1024;
const WARM_AFTER_HITS = 10_000;
/** A read that takes less time than this cannot have waited for the disk. */
const SLOW_READ_MS = 0.05;
/**
 * Reading the clock twice costs a fifth of a cached read. So in a run of reads that follow each
 * other this closely, which cannot have waited for the disk, only one in this many is timed.
 */
const RUN = { gapMs: 0.05, reads: 8 };
/**
 * For a request of up to this many rows, the main thread checks the page cache first. A hit saves
 * the round trip to a prefetch thread.
 */
const FEW_ROWS = 8;
/**
 * Requests for up to this many rows have a thread of their own, and never wait behind a large range
 * read.
 */
const SHORT_ROWS = 64;
const MEMORY_BYTES = { short: 4 * 1024 * 1024, long: 24 * 1024 * 1024 };
const SCRATCH_BYTES = 64 * 1024;

export interface PrefetcherOptions {
  readonly descriptor: number;
  readonly pageBytes: number;
  readonly isCompressed: boolean;
  readonly fileBytes: () => number;
  readonly budgetBytes: number | undefined;
  readonly threads: ThreadMonitor;
}

export class Prefetcher {
  isCold: boolean;
  readonly #options: PrefetcherOptions;
  readonly #short: PrefetchLane;
  readonly #long: PrefetchLane;
  #cachedPages: RecordPages | undefined;
  #scratch: Buffer | undefined;
  #commits = 0;
  #passes = 0;
  #hits = 0;
  #timedMs = 0;
  #untimedReads = 0;
  #pageFaults = process.resourceUsage().majorPageFault;
  #isStopped = false;

  constructor(options: PrefetcherOptions) {
    this.#options = options;
    this.isCold = options.fileBytes() > LARGE_BYTES;
    const lane = (memoryBytes: number): PrefetchLane =>
      new PrefetchLane({
        ...options,
        memoryBytes,
        commits: () => this.#commits,
        onRead: (rows, misses) => this.#noteReads(rows, misses),
      });
    this.#short = lane(MEMORY_BYTES.short);
    this.#long = lane(withinBudget(MEMORY_BYTES.long, options.budgetBytes));
  }

  committed(): void {
    this.#commits += 1;
    this.#cachedPages?.refresh();
  }

  /** Call before a read from LMDB on the main thread, and pass the result to `endDirectRead`. */
  beginDirectRead(): number {
    return this.#untimedReads-- > 0 ? 0 : performance.now();
  }

  /** Checks whether the read missed the page cache. */
  endDirectRead(startMs: number): void {
    if (startMs === 0) return;
    const endMs = performance.now();
    this.#untimedReads = endMs - this.#timedMs < RUN.gapMs ? RUN.reads - 1 : 0;
    this.#timedMs = endMs;
    if (endMs - startMs < SLOW_READ_MS) return;
    // Count a miss only after a major page fault. Most slow reads are due to GC or preemption.
    const before = this.#pageFaults;
    this.#pageFaults = process.resourceUsage().majorPageFault;
    if (this.#pageFaults > before) this.#noteReads(1, 1);
  }

  /** A prefetched value. If `isBorrowed`, the next call may overwrite it. */
  record(key: Buffer, isBorrowed: boolean): Buffer | undefined {
    const shared = this.#find(key);
    if (shared === undefined) return undefined;
    const size = shared.length;
    const copy =
      isBorrowed && size <= SCRATCH_BYTES
        ? (this.#scratch ??= Buffer.allocUnsafeSlow(SCRATCH_BYTES)).subarray(0, size)
        : Buffer.allocUnsafe(size);
    // Copy with `fill`, which uses memcpy. `set` copies from shared memory byte by byte.
    return copy.fill(shared);
  }

  sizeOf(key: Buffer): number | undefined {
    return this.#find(key)?.length;
  }

  rows(wanted: readonly Buffer[]): Wait {
    const keys = wanted.filter((key) => this.#find(key) === undefined);
    if (keys.length === 0 || this.#isStopped) return undefined;
    if (keys.length <= FEW_ROWS && this.#areCached(keys)) return undefined;
    const lane = keys.length <= SHORT_ROWS ? this.#short : this.#long;
    return lane.read({ kind: "rows", keys: keys.map((key) => key.latin1Slice()) });
  }

  scan(lo: Buffer, limit: number, bytesMax: number): Wait {
    if (!this.#prefetchesScans) return undefined;
    return this.#long.read({ kind: "scan", lo: lo.latin1Slice(), limit, bytesMax });
  }

  /**
   * Implements `ReadView.packedRecords`. For a large or cold store, a prefetch thread reads the
   * next slice of records while the caller works on the current one.
   */
  packed(
    root: TableRoot,
    decompressor: Decompressor | undefined,
    { lo, hi }: { readonly lo: Buffer; readonly hi: Buffer },
  ): AsyncGenerator<PackedRows, void, void> {
    const pack = this.#prefetchesScans
      ? (job: PackJob) => this.#long.pack(job)
      : this.#packerHere(decompressor);
    this.#passes += 1;
    return packedPass(pack, { pass: this.#passes, root, lo, hi }, () => this.#isStopped);
  }

  #packerHere(decompressor: Decompressor | undefined) {
    const packer = new RowPacker(this.#options.descriptor, decompressor);
    return (job: PackJob): Promise<PackedSlice | undefined> =>
      Promise.resolve(this.#isStopped ? undefined : unlessUnreadable(() => packer.pack(job)));
  }

  get #prefetchesScans(): boolean {
    return !this.#isStopped && (this.isCold || this.#options.fileBytes() > LARGE_BYTES);
  }

  /** Resolves when no thread uses the descriptor any more. */
  async close(): Promise<void> {
    this.#isStopped = true;
    this.isCold = false;
    await Promise.all([this.#short.close(), this.#long.close()]);
  }

  #find(key: Buffer): Buffer | undefined {
    if (!this.isCold || (this.#long.isEmpty && this.#short.isEmpty)) return undefined;
    const text = key.latin1Slice();
    return this.#long.record(text) ?? this.#short.record(text);
  }

  #areCached(keys: Buffer[]): boolean {
    const { descriptor, pageBytes } = this.#options;
    const pages = (this.#cachedPages ??= new RecordPages(descriptor, pageBytes, false));
    pages.file.misses = 0;
    pages.readRows("key", keys, () => {});
    // Count only hits here. After a miss, a prefetch thread reads the rows and reports the miss.
    if (pages.file.misses === 0) this.#noteReads(keys.length, 0);
    return pages.file.misses === 0;
  }

  #noteReads(rows: number, misses: number): void {
    if (this.#isStopped) return;
    this.#hits = misses > 0 ? 0 : this.#hits + rows;
    if (misses > 0) this.isCold = true;
    else if (this.isCold && this.#hits >= WARM_AFTER_HITS) {
      this.isCold = false;
      this.#pageFaults = process.resourceUsage().majorPageFault;
    }
  }
}
