/**
 * The durable log as Raft reads it. The newest entries and all terms are in memory, and older
 * entries are read from the WAL.
 *
 * With asynchronous storage writes, call `append` and `installSnapshot` in Ready order, after the
 * Ready was taken and before the responses of its STORAGE_APPEND are delivered. Until then the node
 * reads these entries from its unstable log, so nobody mistakes them for durable. Calling these
 * methods when the write starts keeps a single copy of the batch.
 *
 * Applied entries may be evicted: they are committed and durable, so the WAL has them and nothing
 * will overwrite them. Unapplied entries are never evicted, so reading them never returns
 * `pending`.
 */
import { assert, toError, withinBudget } from "#base";
import type { Storage } from "#raft";
import type { LogPoint, TermRuns } from "#wal";
import {
  type ConfState,
  type Entry,
  EntryType,
  type HardState,
  sizeEntry,
  type Snapshot,
} from "#wire";
import type { MemoryBudgets } from "../common/budgets.ts";
import { DataBlocks } from "./data-blocks.ts";

/** The log as recovered at startup. */
export interface StoredLog {
  readonly hardState: HardState;
  /** The configuration of the applied state. */
  readonly confState: ConfState;
  /** Last index that the store has applied. */
  readonly applied: number;
  /**
   * The term of each entry from firstIndex - 1 to lastIndex. RaftStorage takes over this object and
   * modifies it.
   */
  readonly terms: TermRuns;
  /** The contiguous tail of the log, starting at or before applied + 1. */
  readonly entries: readonly Entry[];
}

/**
 * Reads entries of [lo, hi) from the WAL: at least one, in order, up to about `bytesMax`. Their
 * terms must match `termOf`. Rejects if they cannot be read.
 */
export type EntryLoader = (
  lo: number,
  hi: number,
  bytesMax: number,
  termOf: (index: number) => number | undefined,
) => Promise<Entry[]>;

export interface RaftStorageOptions {
  readonly log: StoredLog;
  readonly load: EntryLoader;
  /** Metadata of a snapshot to send; its data is streamed separately. Undefined if none yet. */
  readonly snapshotMetadata: () => Snapshot | undefined;
  /**
   * Called when the WAL is unreadable below `cachedFrom`. Followers that need those entries get a
   * snapshot, so the callback only has to log the error.
   */
  readonly onLoadFailed: (error: Error) => void;
  /** Bytes of entries kept in memory, applied ones included. */
  readonly cacheBytesMax?: number | undefined;
  /**
   * Limit on the bytes of entries in memory. Unapplied entries cannot be evicted, so they may
   * exceed `cacheBytesMax` and reach this limit. See `isFull`.
   */
  readonly memoryBytesMax?: number | undefined;
  /** Memory budgets, which can lower `cacheBytesMax` and `memoryBytesMax`. */
  readonly memory?: Pick<MemoryBudgets, "cache" | "log"> | undefined;
  /** Entries kept in memory, applied ones included. */
  readonly cacheEntriesMax?: number;
  /** Bytes of entries read from the log at once. */
  readonly pageBytesMax?: number;
}

const CACHE_BYTES_MAX = 32 * 1024 * 1024;
const MEMORY_BYTES_MAX = 512 * 1024 * 1024;
/**
 * Limit on the log entries cached in memory. Followers that lag further are served from the WAL
 * files, through the OS page cache. A larger cache would keep entries alive long enough to reach
 * V8's old generation, where they are costlier to collect (docs/internals/runtime.md).
 */
const CACHE_ENTRIES_MAX = 2_000;
/**
 * If more than this many entries are applied at once, small entries are not copied to `DataBlocks`.
 * At such a rate copying saves nothing: the entries fill the buffers that they share, and are
 * evicted while still in V8's young generation.
 */
const DENSE_ENTRIES = 32;
const SMALL_ENTRY_BYTES = 4 * 1024;
/** An entry's memory overhead in addition to its data. */
const ENTRY_OVERHEAD_BYTES = 160;
/** How much is read from the WAL at once: enough for two append messages. */
const PAGE_BYTES_MAX = 2 * 1024 * 1024;
/** Limit on cached pages of WAL entries. Each lagging follower needs a page, plus read-ahead. */
const PAGES_MAX = 8;
/**
 * Limit on queued page reads. Further requests are dropped, and Raft asks again at the next
 * heartbeat.
 */
const WANTED_MAX = 8;
/**
 * How many entries' terms are remembered after the entries have been compacted from the log. The
 * WAL files may still contain such entries, but fewer than this.
 */
const RELEASED_TERMS_MAX = 10_000_000;
const DROPPED: Entry = Object.freeze({
  type: EntryType.NORMAL,
  term: 0,
  index: 0,
  data: Buffer.alloc(0),
});

/** A batch of entries read from the WAL, starting at index `lo`. */
interface Page {
  readonly lo: number;
  readonly entries: readonly Entry[];
}

/** A cached entry whose data is in `DataBlocks`. Eviction overwrites it, so readers get a copy. */
interface MovedEntry extends Entry {
  readonly isMoved: true;
}

export class RaftStorage implements Storage {
  /**
   * Called when a WAL read ends, so that entries reported as `pending` are now available or
   * `compacted`. The listener should call `resumeSending`.
   */
  onLoaded: ((lo: number) => void) | undefined;
  readonly #options: RaftStorageOptions;
  /** The entries' terms, including some before `#baseIndex`: see `retainedTerm`. */
  readonly #terms: TermRuns;
  /** The index before the log's first entry. */
  #baseIndex: number;
  readonly #cacheBytesMax: number;
  readonly #memoryBytesMax: number;
  readonly #cacheEntriesMax: number;
  readonly #pageBytesMax: number;
  /** Entry i is at `#cache[#head + i - #cachedFrom]`. The cache extends to the end of the log. */
  #cache: Entry[] = [];
  readonly #blocks = new DataBlocks();
  #head = 0;
  #cachedFrom: number;
  #cachedBytes = 0;
  #applied: number;
  /** Pages read from disk, most recently used last. */
  #pages: Page[] = [];
  /**
   * The start index of each page that is queued for reading from the WAL. The first page is being
   * read now.
   */
  #wanted: number[] = [];
  #isLoading = false;
  /** Incremented by a snapshot install, which invalidates the read in flight. */
  #generation = 0;

  constructor(options: RaftStorageOptions) {
    const { log, memory } = options;
    this.#options = options;
    this.#terms = log.terms;
    this.#baseIndex = log.terms.baseIndex;
    this.#cacheBytesMax = withinBudget(options.cacheBytesMax ?? CACHE_BYTES_MAX, memory?.cache);
    this.#memoryBytesMax = withinBudget(options.memoryBytesMax ?? MEMORY_BYTES_MAX, memory?.log);
    this.#cacheEntriesMax = options.cacheEntriesMax ?? CACHE_ENTRIES_MAX;
    this.#pageBytesMax = options.pageBytesMax ?? PAGE_BYTES_MAX;
    this.#applied = log.applied;
    this.#cachedFrom = this.lastIndex() + 1 - log.entries.length;
    assert(
      this.#cachedFrom <= log.applied + 1,
      "raft storage: unapplied entries must be in memory",
    );
    for (const entry of log.entries) this.#push(entry);
    this.#evict();
  }

  initialState(): { readonly hardState: HardState; readonly confState: ConfState } {
    const { hardState, confState } = this.#options.log;
    return { hardState, confState };
  }

  firstIndex(): number {
    return this.#baseIndex + 1;
  }

  lastIndex(): number {
    return this.#terms.lastIndex;
  }

  term(index: number): number | undefined {
    return index < this.#baseIndex ? undefined : this.#terms.term(index);
  }

  /** Like `term`, but also for entries released in this run, which the WAL files may still hold. */
  retainedTerm(index: number): number | undefined {
    return this.#terms.term(index);
  }

  snapshot(): Snapshot | undefined {
    return this.#options.snapshotMetadata();
  }

  get applied(): number {
    return this.#applied;
  }

  /** The index of the first entry in memory, or the last index plus one if the cache is empty. */
  get cachedFrom(): number {
    return this.#cachedFrom;
  }

  /** The size of the cached entries, including their overhead. */
  get cachedBytes(): number {
    return this.#cachedBytes;
  }

  /**
   * Whether the cached entries exceed their memory limit. Only a backlog of unapplied entries can
   * cause this.
   */
  get isFull(): boolean {
    return this.#cachedBytes > Math.max(this.#memoryBytesMax, this.#cacheBytesMax);
  }

  entries(lo: number, hi: number, bytesMax: number): Entry[] | "compacted" | "pending" {
    if (lo < this.firstIndex()) return "compacted";
    assert(hi <= this.lastIndex() + 1, "raft storage: entries beyond the log");
    if (lo >= this.#cachedFrom) {
      const from = this.#head + lo - this.#cachedFrom;
      const found = slice(this.#cache, from, from + hi - lo, bytesMax);
      return lo > this.#applied || this.#blocks.isEmpty ? found : found.map(withOwnData);
    }
    return this.#entriesOnDisk(lo, hi, bytesMax);
  }

  #entriesOnDisk(lo: number, hi: number, bytesMax: number): Entry[] | "pending" {
    const at = this.#pages.findIndex((page) => page.lo <= lo && lo < page.lo + page.entries.length);
    const page = this.#pages[at];
    if (page === undefined) {
      this.#want(lo);
      return "pending";
    }
    this.#pages.splice(at, 1);
    this.#pages.push(page);
    const end = page.lo + page.entries.length;
    const found = slice(page.entries, lo - page.lo, Math.min(hi, end) - page.lo, bytesMax);
    // Read the next page ahead while this one is being sent.
    if (lo + found.length === end && end < this.#cachedFrom) this.#want(end);
    return found;
  }

  /** Appends or overwrites entries, and retains them. The file header says when to call it. */
  append(entries: readonly Entry[]): void {
    const base = this.#baseIndex;
    let at = 0;
    while (at < entries.length && (entries[at] as Entry).index <= base) at += 1;
    const first = entries[at];
    if (first === undefined) return;
    if (first.index <= this.lastIndex()) this.#truncate(first.index);
    for (; at < entries.length; at += 1) {
      const entry = entries[at] as Entry;
      this.#terms.append(entry.index, entry.term);
      this.#push(entry);
    }
    this.#evict();
  }

  #truncate(index: number): void {
    assert(index > this.#applied, "raft storage: applied entries must not be replaced");
    const keep = this.#head + index - this.#cachedFrom;
    for (let at = keep; at < this.#cache.length; at += 1) {
      this.#cachedBytes -= costBytes(this.#cache[at] as Entry);
    }
    this.#cache.length = keep;
  }

  #push(entry: Entry): void {
    this.#cache.push(entry);
    this.#cachedBytes += costBytes(entry);
  }

  /** Records that all entries up to `index` are applied, so they may be evicted from memory. */
  setApplied(index: number): void {
    if (index <= this.#applied) return;
    assert(index <= this.lastIndex(), "raft storage: the applied index must be within the log");
    const before = this.#applied;
    this.#applied = index;
    this.#evict();
    this.#moveData(Math.max(before + 1, this.#cachedFrom), index);
  }

  /**
   * Copies the data of applied entries into `DataBlocks`, so their original buffers can be freed.
   */
  #moveData(first: number, last: number): void {
    const bytesMin = last - first < DENSE_ENTRIES ? 1 : SMALL_ENTRY_BYTES;
    for (let index = first; index <= last; index += 1) {
      const at = this.#head + index - this.#cachedFrom;
      const entry = this.#cache[at] as Entry;
      const data = entry.data.length < bytesMin ? undefined : this.#blocks.copy(entry.data);
      if (data === undefined) continue;
      const moved: MovedEntry = { type: entry.type, term: entry.term, index, data, isMoved: true };
      this.#cache[at] = moved;
    }
  }

  #isCacheFull(): boolean {
    if (this.#cachedBytes > this.#cacheBytesMax) return true;
    return this.#cache.length - this.#head > this.#cacheEntriesMax;
  }

  #evict(): void {
    const first = this.firstIndex();
    while (this.#cachedFrom <= this.#applied) {
      const isReleased = this.#cachedFrom < first;
      if (!isReleased && !this.#isCacheFull()) break;
      const entry = this.#cache[this.#head] as Entry;
      this.#cachedBytes -= costBytes(entry);
      if (isMoved(entry)) this.#blocks.releaseOldest();
      this.#cache[this.#head] = DROPPED;
      this.#head += 1;
      this.#cachedFrom += 1;
    }
    // Shrink the array once half of its entries are evicted, so copying costs amortized O(1).
    if (this.#head < 1024 || this.#head * 2 < this.#cache.length) return;
    this.#cache = this.#cache.slice(this.#head);
    this.#head = 0;
  }

  /** Compacts the log up to `index`, but not beyond the applied index. */
  release(index: number): void {
    const last = Math.min(index, this.#applied);
    if (last < this.firstIndex()) return;
    this.#baseIndex = last;
    this.#terms.forget(last - RELEASED_TERMS_MAX);
    this.#pages = this.#pages.filter((page) => page.lo + page.entries.length > last + 1);
    this.#evict();
  }

  /** Discards all entries and restarts the log after `point`. */
  installSnapshot(point: LogPoint): void {
    assert(
      point.index > this.#applied,
      "raft storage: a snapshot must be newer than the applied index",
    );
    this.#terms.reset(point.index, point.term);
    this.#baseIndex = point.index;
    this.#cache = [];
    this.#blocks.clear();
    this.#head = 0;
    this.#cachedBytes = 0;
    this.#cachedFrom = point.index + 1;
    this.#applied = point.index;
    this.#pages = [];
    this.#wanted = [];
    this.#generation += 1;
  }

  #want(lo: number): void {
    if (this.#wanted.includes(lo) || this.#wanted.length >= WANTED_MAX) return;
    this.#wanted.push(lo);
    if (!this.#isLoading) void this.#loadWanted();
  }

  /** Reads the requested pages one at a time. Never rejects. */
  async #loadWanted(): Promise<void> {
    this.#isLoading = true;
    for (let lo = this.#wanted[0]; lo !== undefined; lo = this.#wanted[0]) {
      const generation = this.#generation;
      const refused = await this.#loadPage(lo, generation);
      // A snapshot was installed during the read, which also emptied the queue of requested reads.
      if (generation !== this.#generation) continue;
      this.#wanted.shift();
      if (refused !== undefined) this.#compactUncached(refused);
      this.onLoaded?.(lo);
    }
    this.#isLoading = false;
  }

  /** Reads the page that starts at `lo` from the WAL. Resolves to the error if that fails. */
  async #loadPage(lo: number, generation: number): Promise<Error | undefined> {
    const hi = this.#cachedFrom;
    if (lo < this.firstIndex() || lo >= hi) return undefined;
    try {
      const termOf = (index: number): number | undefined => this.#terms.term(index);
      const entries = await this.#options.load(lo, hi, this.#pageBytesMax, termOf);
      if (generation !== this.#generation || lo < this.firstIndex()) return undefined;
      assert(entries[0]?.index === lo, "raft storage: a page must begin at the requested index");
      this.#pages.push({ lo, entries });
      if (this.#pages.length > PAGES_MAX) this.#pages.shift();
      return undefined;
    } catch (error) {
      // The entries were compacted during the read, so their WAL file may be gone: not an error.
      if (lo < this.firstIndex()) return undefined;
      return toError(error);
    }
  }

  /** Treats everything that is not cached as compacted, so followers get a snapshot instead. */
  #compactUncached(error: Error): void {
    this.#pages = [];
    this.#baseIndex = Math.max(this.#baseIndex, this.#cachedFrom - 1);
    this.#options.onLoadFailed(error);
  }
}

function isMoved(entry: Entry): boolean {
  return (entry as Partial<MovedEntry>).isMoved === true;
}

function withOwnData(entry: Entry): Entry {
  if (!isMoved(entry)) return entry;
  return { type: entry.type, term: entry.term, index: entry.index, data: Buffer.from(entry.data) };
}

function costBytes(entry: Entry): number {
  return sizeEntry(entry) + ENTRY_OVERHEAD_BYTES;
}

/** Copies at least one entry of [from, to), and more while they fit in `bytesMax`. */
function slice(entries: readonly Entry[], from: number, to: number, bytesMax: number): Entry[] {
  let bytes = 0;
  for (let at = from; at < to; at += 1) {
    bytes += sizeEntry(entries[at] as Entry);
    if (bytes > bytesMax && at > from) return entries.slice(from, at);
  }
  return entries.slice(from, to);
}
