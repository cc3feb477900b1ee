/**
 * The source of events for watches that are behind: the store, plus a cache of the newest changes
 * that is kept while any watch is behind. The cache keeps a routine compaction at the current
 * revision from canceling a watch that has only just fallen behind.
 */
import { assert, type Key, type Wait } from "#base";
import type { ChangeCursor, KeyAt, RevisionChanges } from "#mvcc";
import type { EncodedKeyValue } from "#wire";
import type { WatchedStore } from "./types.ts";

/** Cache limits. Above them the oldest revisions are evicted, and must be read from the store. */
const KEPT_REVISIONS_MAX = 20_000;
export const KEPT_BYTES_MAX = 32 * 1024 * 1024;
/** A read of history ends at the first revision boundary after this many record bytes. */
const SLICE_BYTES = 4 * 1024 * 1024;

export class History implements WatchedStore {
  readonly #store: WatchedStore;
  /** The cached changes by revision, oldest first. */
  readonly #kept = new Map<number, RevisionChanges>();
  /** Cursors on cached revisions whose changes are only in the store. They delay compaction. */
  readonly #cursors = new Map<number, ChangeCursor>();
  readonly #bytesMax: number;
  #bytes = 0;
  /** Number of watches that are behind, plus unfinished fragmented responses. */
  #readers = 0;

  constructor(store: WatchedStore, budgetBytes = KEPT_BYTES_MAX) {
    this.#bytesMax = Math.min(budgetBytes, KEPT_BYTES_MAX);
    this.#store = store;
  }

  get currentRevision(): number {
    return this.#store.currentRevision;
  }

  get compactRevision(): number {
    return this.#store.compactRevision;
  }

  get(key: Key, revision: number): EncodedKeyValue | undefined {
    return this.#store.get(key, revision);
  }

  get isCold(): boolean {
    return this.#store.isCold;
  }

  prefetchKeys(keys: readonly KeyAt[]): Wait {
    return this.#store.prefetchKeys(keys);
  }

  prefetchChanges(main: number, sub: number, maxChanges: number): Wait {
    const isInMemory = this.#kept.has(main) && !this.#cursors.has(main);
    return isInMemory ? undefined : this.#store.prefetchChanges(main, sub, maxChanges);
  }

  /**
   * Adjusts the count of lagging watches and unfinished fragmented responses. Changes are cached
   * only while the count is above 0. When it rises from 0, the cache starts with the `undelivered`
   * changes.
   */
  readersChanged(by: number, undelivered: () => RevisionChanges[]): void {
    if (this.#readers === 0 && by > 0) for (const changes of undelivered()) this.#keep(changes);
    this.#readers += by;
    assert(this.#readers >= 0, "watch: the count of history readers must not be negative");
    if (this.#readers === 0) this.clear();
  }

  push(changes: RevisionChanges): void {
    if (this.#readers > 0) this.#keep(changes);
  }

  clear(): void {
    for (const cursor of this.#cursors.values()) cursor.close();
    this.#cursors.clear();
    this.#kept.clear();
    this.#bytes = 0;
  }

  /** Whether all changes from `revision` on are still available. */
  reaches(revision: number): boolean {
    return revision >= this.#store.compactRevision || this.#kept.has(revision);
  }

  changesFrom(lo: number, maxChanges: number): RevisionChanges[] | "compacted" | "large" {
    let changes = this.#kept.get(lo);
    if (changes === undefined) return this.#store.changesFrom(lo, maxChanges);
    const found: RevisionChanges[] = [];
    let count = 0;
    let bytes = 0;
    while (changes !== undefined && count < maxChanges && bytes < SLICE_BYTES) {
      if (changes.unlisted !== undefined) return found.length === 0 ? "large" : found;
      found.push(changes);
      count += changes.changes.length;
      bytes += bytesOf(changes);
      changes = this.#kept.get(changes.revision + 1);
    }
    return found;
  }

  /**
   * The revision >= `lo` at which a watch on [key, end) should resume. Skipping unrelated revisions
   * saves a pass over the history for each of the thousands of watches a client may reopen.
   */
  nextChange(key: Key, end: Key, lo: number): number {
    // The cache may hold changes below the compact revision, which the index has dropped.
    if (lo > this.currentRevision || lo < this.compactRevision) return lo;
    return this.#store.nextChange(key, end === "" ? `${key}\0` : end, lo);
  }

  changesWithin(main: number, sub: number, maxChanges: number): RevisionChanges[] | "compacted" {
    const kept = this.#kept.get(main);
    if (kept === undefined) return this.#store.changesWithin(main, sub, maxChanges);
    // Revisions are cached whole, so a change's sub-revision is its position in the list.
    const changes =
      this.#cursors.get(main)?.read(sub, maxChanges) ?? kept.changes.slice(sub, sub + maxChanges);
    if (changes === "compacted") {
      this.#drop(kept);
      return changes;
    }
    if (changes.length > 0) return [{ revision: main, changes }];
    return this.changesWithin(main + 1, 0, maxChanges);
  }

  #keep(changes: RevisionChanges): void {
    this.#kept.set(changes.revision, changes);
    this.#bytes += bytesOf(changes);
    if (changes.unlisted !== undefined)
      this.#cursors.set(changes.revision, changes.unlisted.open());
    for (const oldest of this.#kept.values()) {
      if (this.#bytes <= this.#bytesMax && this.#kept.size <= KEPT_REVISIONS_MAX) return;
      this.#drop(oldest);
    }
  }

  #drop(changes: RevisionChanges): void {
    this.#cursors.get(changes.revision)?.close();
    this.#cursors.delete(changes.revision);
    this.#kept.delete(changes.revision);
    this.#bytes -= bytesOf(changes);
  }
}

function bytesOf({ changes }: RevisionChanges): number {
  let bytes = 0;
  for (const { record } of changes) bytes += record.length;
  return bytes;
}
