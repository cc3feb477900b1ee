/**
 * What watches that are behind are served from: the store, and in front of it the newest changes,
 * kept in memory while somebody is behind. So a watch that has just fallen behind does not end when
 * everything up to now is compacted, which is no more than housekeeping to its client.
 */
import type { Key } from "../base/index.ts";
import type { ChangeCursor, RevisionChanges } from "../mvcc/index.ts";
import type { EncodedKeyValue } from "../wire/index.ts";
import type { WatchedStore } from "./types.ts";

/** Kept at most. Beyond: the oldest go, and whoever needs them depends on the store. */
const KEPT_REVISIONS_MAX = 20_000;
export const KEPT_BYTES_MAX = 32 * 1024 * 1024;
/** Bytes of records that one slice holds beyond a whole revision. */
const SLICE_BYTES = 4 * 1024 * 1024;

export class History implements WatchedStore {
  readonly #store: WatchedStore;
  /** By revision, the oldest first. */
  readonly #kept = new Map<number, RevisionChanges>();
  /** Of the kept revisions whose changes are only in the store: they delay its compaction. */
  readonly #cursors = new Map<number, ChangeCursor>();
  #bytes = 0;
  /** Watches that are behind, and responses of which fragments are still to come. */
  #readers = 0;

  constructor(store: WatchedStore) {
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

  /** `undelivered`: what those who come to need it now may not have got yet. */
  readersChanged(by: number, undelivered: () => RevisionChanges[]): void {
    if (this.#readers === 0 && by > 0) for (const changes of undelivered()) this.#keep(changes);
    this.#readers += by;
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

  /** Whether all changes from `revision` on can still be had. */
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
   * Where a watch of [key, end) that has all below `lo` goes on. A client that comes back may open
   * thousands, one after the other: each costs what concerns it, and no pass over the history.
   */
  nextChange(key: Key, end: Key, lo: number): number {
    // Below the compact revision the store has forgotten what may still be kept here.
    if (lo > this.currentRevision || lo < this.compactRevision) return lo;
    return this.#store.nextChange(key, end === "" ? `${key}\0` : end, lo);
  }

  changesWithin(main: number, sub: number, maxChanges: number): RevisionChanges[] | "compacted" {
    const kept = this.#kept.get(main);
    if (kept === undefined) return this.#store.changesWithin(main, sub, maxChanges);
    // The `sub` of a change is its position: a revision is kept whole.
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
      if (this.#bytes <= KEPT_BYTES_MAX && this.#kept.size <= KEPT_REVISIONS_MAX) return;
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
