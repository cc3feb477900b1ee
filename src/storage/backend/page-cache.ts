/** Reads a file and detects page cache misses. On Linux, a read can avoid waiting for the disk. */
import { readSync } from "node:fs";
import { constants } from "node:os";
import { bindNative, type NativeLibrary } from "#native";
import { noteProgress } from "#thread";
import { DamagedPages } from "./errors.ts";
import type { PageFile } from "./page-file.ts";
import type { Run } from "./page-layout.ts";

const SIGNATURES = {
  // Used to call preadv2, for which older C libraries have no wrapper.
  syscall: "long syscall(long, long, const void *, long, long, long, long)",
  fadvise: "int posix_fadvise(int, long, long, int)",
} as const;
const PREADV2: Readonly<Record<string, number>> = { x64: 327, arm64: 286 };
const RWF_NOWAIT = 8;
const { ENOSYS, EOPNOTSUPP, EPERM } = constants.errno;
const UNSUPPORTED: ReadonlySet<number> = new Set([ENOSYS, EOPNOTSUPP, EPERM]);
const POSIX_FADV_WILLNEED = 3;
/**
 * The most bytes to request per fadvise call. Linux loads at most the device's read-ahead size per
 * call, and that size can be as small as this.
 */
const ADVICE_BYTES_MAX = 128 * 1024;
export const READ_BYTES_MAX = 2 * 1024 * 1024;
/** Adjacent reads are merged up to this size, which fits in the CPU cache. */
export const JOINED_BYTES_MAX = 256 * 1024;
/**
 * Two reads are merged even if up to this many pages lie between them. The overflow pages of
 * consecutive rows are often separated by a leaf page.
 */
const GAP_PAGES_MAX = 2;
/**
 * If the kernel cannot report cache misses, a read counts as a miss when it takes longer than this
 * time, plus the same time for every SLOW_READ_BYTES read.
 */
const SLOW_READ_MS = 0.1;
const SLOW_READ_BYTES = 64 * 1024;

let native: { readonly library: NativeLibrary<keyof typeof SIGNATURES> | undefined } | undefined;

function library(): NativeLibrary<keyof typeof SIGNATURES> | undefined {
  return (native ??= { library: bindNative(SIGNATURES) }).library;
}

/** Merges nearby page ranges into larger reads, starting at `runs[from]`. Drops empty ranges. */
export function* joinRuns(runs: readonly Run[], pageBytes: number, from = 0): Generator<Run> {
  let page = 0;
  let bytes = 0;
  for (let at = from; at < runs.length; at += 1) {
    const run = runs[at] as Run;
    if (run.bytes === 0) continue;
    const start = (run.page - page) * pageBytes;
    const isClose = bytes > 0 && start >= bytes && start - bytes < (GAP_PAGES_MAX + 1) * pageBytes;
    if (isClose && start + run.bytes <= JOINED_BYTES_MAX) {
      bytes = start + run.bytes;
      continue;
    }
    if (bytes > 0) yield { page, bytes };
    ({ page, bytes } = run);
  }
  if (bytes > 0) yield { page, bytes };
}

/** Starts reading into the page cache, so that the disk can work on many reads at once. */
export function requestRuns(descriptor: number, pageBytes: number, runs: readonly Run[]): void {
  const sorted = runs.filter(({ bytes }) => bytes > 0).sort((a, b) => a.page - b.page);
  for (const { page, bytes } of joinRuns(sorted, pageBytes)) {
    for (let at = 0; at < bytes; at += ADVICE_BYTES_MAX) {
      const count = Math.min(bytes - at, ADVICE_BYTES_MAX);
      library()?.functions.fadvise(descriptor, page * pageBytes + at, count, POSIX_FADV_WILLNEED);
    }
  }
}

/**
 * Runs `read` and ignores DamagedPages. This is for readers that hold no transaction, where an
 * invalid page may simply have been reused by a commit.
 */
export function unlessDamaged(read: () => void): void {
  try {
    read();
  } catch (error) {
    if (!(error instanceof DamagedPages)) throw error;
  }
}

/** Reads pages and counts page cache misses. Each read overwrites the previous one's result. */
export class CachedFile implements PageFile {
  /** The number of reads so far that missed the page cache. */
  misses = 0;
  readonly pageBytes: number;
  /** Unbounded, because the file grows while it is read. */
  readonly sizeBytes = Number.POSITIVE_INFINITY;
  readonly #descriptor: number;
  readonly #mayWait: boolean;
  readonly #library = library();
  readonly #preadv2 = PREADV2[process.arch] ?? 0;
  /** False once it is known that `#readCached` does not work for this file. */
  #knowsCache = this.#library !== undefined && this.#preadv2 !== 0;
  readonly #buffer = Buffer.allocUnsafeSlow(READ_BYTES_MAX);
  /** A `struct iovec`. */
  readonly #vector = new Uint32Array(4);

  /**
   * Without `mayWait`, uncached pages are counted as misses but not read. The caller still owns the
   * descriptor.
   */
  constructor(descriptor: number, pageBytes: number, mayWait: boolean) {
    this.#descriptor = descriptor;
    this.pageBytes = pageBytes;
    this.#mayWait = mayWait;
    new BigUint64Array(this.#vector.buffer)[0] = this.#library?.addressOf(this.#buffer) ?? 0n;
  }

  read(page: number): Buffer | undefined {
    let found: Buffer | undefined;
    this.readAll([{ page, bytes: this.pageBytes }], (bytes) => (found = bytes));
    return found;
  }

  request(runs: readonly Run[]): void {
    requestRuns(this.#descriptor, this.pageBytes, runs);
  }

  /**
   * Reads each page range and passes its bytes to `use`, as ReadAll in page-tree.ts describes. No
   * range may be longer than READ_BYTES_MAX.
   */
  readAll<R extends Run>(runs: readonly R[], use: (bytes: Buffer, run: R) => void): void {
    const useRead = (run: R): void =>
      unlessDamaged(() => use(this.#buffer.subarray(0, run.bytes), run));
    const missed: R[] = [];
    for (const run of runs) {
      if (!Number.isSafeInteger(run.page * this.pageBytes + run.bytes)) continue;
      if (this.#readCached(run)) useRead(run);
      else missed.push(run);
    }
    if (this.#knowsCache || !this.#mayWait) this.misses += missed.length;
    if (!this.#mayWait || missed.length === 0) return;
    this.request(missed.sort((a, b) => a.page - b.page));
    for (const run of missed) {
      const { page, bytes } = run;
      const startMs = performance.now();
      const count = readSync(this.#descriptor, this.#buffer, 0, bytes, page * this.pageBytes);
      const cachedMs = SLOW_READ_MS * (1 + bytes / SLOW_READ_BYTES);
      if (!this.#knowsCache && performance.now() - startMs > cachedMs) this.misses += 1;
      noteProgress();
      if (count === bytes) useRead(run);
    }
  }

  /** Loads runs of any length into the page cache, without returning their content. */
  load(runs: readonly Run[]): void {
    const parts = runs.flatMap(({ page, bytes }) =>
      Array.from({ length: Math.ceil(bytes / READ_BYTES_MAX) }, (_, part) => ({
        page: page + (part * READ_BYTES_MAX) / this.pageBytes,
        bytes: Math.min(READ_BYTES_MAX, bytes - part * READ_BYTES_MAX),
      })),
    );
    this.readAll(parts, () => {});
  }

  /**
   * Reads a run without waiting for the disk. Returns false if any of it is not in the page cache,
   * or if the system does not support such reads.
   */
  #readCached({ page, bytes }: Run): boolean {
    if (!this.#knowsCache || this.#library === undefined) return false;
    this.#vector[2] = Math.min(bytes, this.#buffer.length);
    const { syscall } = this.#library.functions;
    const offset = page * this.pageBytes;
    const count = syscall(this.#preadv2, this.#descriptor, this.#vector, 1, offset, 0, RWF_NOWAIT);
    if (count === -1 && UNSUPPORTED.has(this.#library.errno())) this.#knowsCache = false;
    return count === bytes;
  }
}
