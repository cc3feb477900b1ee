/**
 * Removes compacted records. It walks the index, not the store: the revisions that the index drops
 * identify the records to delete. Before that, the records are read once for the compaction hash.
 *
 * Invariant: `scheduledCompactRev` is in table `meta` before the first record is deleted, and
 *   `finishedCompactRev` after the last. They reach the disk in that order too (CP-04, DB-04).
 */
import type { Backend } from "#backend";
import type { Key, Wait } from "#base";
import { CompactionHashes } from "./compaction-hashes.ts";
import type { DropRecord } from "./dropped-revisions.ts";
import type { KeyIndex } from "./key-index.ts";
import { READERS_STEPS_MAX, SLICE_KEYS, STEPS_PER_RECORD } from "./limits.ts";
import { isTombstoneKey, lowestKey, mainOf, revisionKey } from "./revision.ts";
import type { RevisionPin } from "./types.ts";

const SCHEDULED = Buffer.from("scheduledCompactRev", "latin1");
const FINISHED = Buffer.from("finishedCompactRev", "latin1");

export class Compaction {
  readonly #backend: Backend;
  readonly #index: KeyIndex;
  readonly hashes: CompactionHashes;
  /** The revision of the latest compaction, or -1 if the store was never compacted. */
  revision = -1;
  isRunning = false;
  /**
   * Records below this revision may already be deleted. It stays behind `revision` while the
   * compaction waits for readers of older revisions.
   */
  scrubbedRevision = -1;
  /** The open readers, each at one revision. Compaction waits a limited time for them. */
  readonly readers = new Set<{ readonly revision: number }>();
  /** Counters since the store was opened. */
  readonly work = { indexSteps: 0, droppedRecords: 0, waitSteps: 0 };
  /** Compaction steps spent waiting for readers of old revisions. */
  #waited = 0;
  /** Called before a record is deleted. It may read the record. */
  onDrop: (key: Buffer) => void = () => {};
  /** While the store is not cached: the records that the next step deletes, after a prefetch. */
  #coldKeys: Buffer[] = [];
  /** Called before the record of a tombstone is deleted. */
  onTombstoneDropped: (main: number) => void = () => {};
  /**
   * How many HashKV calls and index checkpoints are running. Compaction deletes nothing until this
   * is 0.
   */
  #holds = 0;
  /** The last key visited by the walk over the index. */
  #after: Key | undefined;
  #isWalked = false;
  #isIndexDone = false;

  constructor(backend: Backend, index: KeyIndex) {
    this.#backend = backend;
    this.#index = index;
    this.hashes = new CompactionHashes(backend, index);
  }

  /** Loads the state from table `meta`. An unfinished compaction restarts from the beginning. */
  restore(): void {
    const scheduled = readRevision(this.#backend, SCHEDULED);
    const finished = readRevision(this.#backend, FINISHED);
    this.revision = Math.max(scheduled, finished);
    this.scrubbedRevision = this.revision;
    this.isRunning = scheduled > finished;
  }

  /** Drops from a loaded index the revisions that a finished compaction removed from the store. */
  async catchUp(yieldToLoop: () => Promise<void>): Promise<void> {
    if (this.revision === -1) return;
    const index = this.#index;
    let after: Key | undefined;
    do {
      after = index.compact(after, this.revision, SLICE_KEYS);
      await yieldToLoop();
    } while (after !== undefined);
    while (index.dropped.sort(SLICE_KEYS) === 0) await yieldToLoop();
    while (!index.dropped.isEmpty) {
      index.dropped.release(SLICE_KEYS, () => {});
      await yieldToLoop();
    }
  }

  /**
   * Counts the tombstones that the last finished compaction kept. Used after the key index was read
   * from the store.
   */
  async countKept(yieldToLoop: () => Promise<void>): Promise<void> {
    const index = this.#index;
    if (this.revision === -1 || index.keys === index.liveKeys) return;
    const visit = (slot: number): boolean => {
      index.countIfKept(slot, this.revision);
      return true;
    };
    let after: Key | undefined;
    do {
      after = index.visitAfter(after, SLICE_KEYS, visit);
      await yieldToLoop();
    } while (after !== undefined);
  }

  schedule(revision: number): void {
    // Hash only if no compaction is running. Otherwise frequent compactions would keep restarting
    // the hash, and never get to delete anything.
    if (!this.isRunning) this.hashes.begin(revision, this.revision);
    this.revision = revision;
    this.isRunning = true;
    this.#after = undefined;
    this.#isWalked = false;
    this.#isIndexDone = false;
    this.#backend.put("meta", SCHEDULED, lowestKey(revision));
  }

  pin(revision: number): RevisionPin {
    const reader = { revision };
    const isCompacted = (): boolean => revision < this.scrubbedRevision;
    this.readers.add(reader);
    return {
      get isCompacted() {
        return isCompacted();
      },
      release: () => void this.readers.delete(reader),
    };
  }

  hold(): void {
    this.#holds += 1;
  }

  release(): void {
    this.#holds -= 1;
  }

  prefetchStep(recordsMax: number): Wait {
    if (this.#coldKeys.length > 0) return this.#backend.prefetch(this.#coldKeys);
    return this.hashes.prefetchStep(recordsMax * STEPS_PER_RECORD);
  }

  /** Drops at most `recordsMax` records; false when nothing is left to do. */
  step(recordsMax: number): boolean {
    if (!this.isRunning) return false;
    if (this.hashes.step(recordsMax * STEPS_PER_RECORD)) return true;
    if (this.#holds > 0 || this.#waitsForReaders()) {
      this.work.waitSteps += 1;
      return true;
    }
    this.scrubbedRevision = this.revision;
    this.#waited = 0;
    for (const key of this.#coldKeys.splice(0)) this.#delete(key);
    if (this.#isIndexDone) {
      const drop = this.#backend.isCold ? this.#dropLater : this.#drop;
      this.#index.dropped.release(recordsMax, drop);
    } else this.#stepIndex(recordsMax);
    if (!this.#isIndexDone || !this.#index.dropped.isEmpty || this.#coldKeys.length > 0)
      return true;
    this.isRunning = false;
    this.#backend.put("meta", FINISHED, lowestKey(this.revision));
    return false;
  }

  /** Whether to wait another step for a reader of the revisions about to be removed. */
  #waitsForReaders(): boolean {
    if (this.scrubbedRevision === this.revision || this.#waited >= READERS_STEPS_MAX) return false;
    this.#waited += 1;
    for (const { revision } of this.readers) {
      if (revision >= this.scrubbedRevision && revision < this.revision) return true;
    }
    return false;
  }

  /**
   * Does one step of compacting the key index. The whole index is compacted before any record is
   * deleted, because only then are all dropped revisions known and sorted.
   */
  #stepIndex(recordsMax: number): void {
    this.work.indexSteps += 1;
    const { dropped } = this.#index;
    const left = dropped.sort(recordsMax * STEPS_PER_RECORD);
    if (left <= 0) return;
    if (this.#isWalked) {
      this.#isIndexDone = dropped.isSorted;
      return;
    }
    this.#after = this.#index.compact(this.#after, this.revision, left);
    this.#isWalked = this.#after === undefined;
  }

  readonly #drop: DropRecord = (main, sub, isTombstone) =>
    this.#delete(revisionKey(main, sub, isTombstone));

  readonly #dropLater: DropRecord = (main, sub, isTombstone) =>
    void this.#coldKeys.push(Buffer.from(revisionKey(main, sub, isTombstone)));

  #delete(key: Buffer): void {
    this.work.droppedRecords += 1;
    this.onDrop(key);
    if (isTombstoneKey(key)) this.onTombstoneDropped(mainOf(key));
    this.#backend.delete("key", key);
  }
}

function readRevision(backend: Backend, key: Buffer): number {
  const value = backend.get("meta", key);
  return value === undefined ? -1 : mainOf(value);
}
