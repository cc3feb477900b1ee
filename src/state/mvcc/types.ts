/**
 * The interfaces of the multi-version store.
 *
 * Reads and writes are synchronous. `range` only reads one key or counts keys. A large read uses a
 * `RangeCursor`, which stays at one revision while its caller reads it in batches. A write
 * transaction may stay open while the event loop runs; readers see none of its writes until it
 * ends.
 *
 * A read that needs the disk, or a count at an old revision, would block the event loop. Callers
 * avoid that by first waiting for the matching `prefetch` or `prepare` method.
 */
import type { ByteWriter, Key, Sliced, Wait, WorkBudget } from "#base";
import type { EncodedKeyValue } from "#wire";
import type { RecordSizes } from "./record-sizes.ts";

export interface RangeQuery {
  readonly key: Key;
  /** "" = only `key`; "\0" = from `key` on; else [key, rangeEnd). */
  readonly rangeEnd: Key;
  /** The revision to read at; 0 = current. */
  readonly revision: number;
  /** The most records to return; 0 = unlimited. */
  readonly limit: number;
  /** Return only the count. */
  readonly countOnly: boolean;
  /** Whether to omit values, so that current records can be built from the index alone (KV-06). */
  readonly keysOnly: boolean;
  /** Whether to read from the last key to the first. Only cursors and `locate` support this. */
  readonly isDescending?: boolean;
}

/** An order by create revision, of the keys that were created up to `maxCreateRevision`. */
export interface ByCreation {
  readonly isDescending: boolean;
  readonly maxCreateRevision: number;
}

export interface FirstCreated {
  /** The first key in the order; undefined if there is none. */
  readonly key: Key | undefined;
  /** Whether the order has further keys. */
  readonly more: boolean;
  /** The number of keys that the search visited. */
  readonly visited: number;
}

export type RangeOutcome =
  | {
      readonly kind: "ok";
      /** At most one record. */
      readonly kvs: EncodedKeyValue[];
      /** Keys in the range at that revision. */
      readonly count: number;
    }
  | { readonly kind: "compacted" }
  | { readonly kind: "future" };

/** A record that was found in the index and is not read yet. Valid until it is compacted. */
export interface RecordRef {
  readonly key: Key;
  readonly modRevision: number;
  /** Whether the index has the next two fields. Otherwise each use of them reads the record. */
  readonly isIndexed: boolean;
  readonly createRevision: number;
  readonly version: number;
  /** The key of the row that `read` needs, if any, as a new buffer. */
  rowKey(): Buffer | undefined;
  /** Size of what `read` returns. */
  sizeBytes(): number;
  /** Size of the stored record, with its value. */
  storedBytes(): number;
  read(): EncodedKeyValue;
}

/** Makes compaction wait, for about ten seconds at most, before it removes a revision. */
export interface RevisionPin {
  /** Whether compaction has stopped waiting, so that the revision can no longer be read. */
  readonly isCompacted: boolean;
  release(): void;
}

/** One key's change. `record` is what a watcher sees as `kv`. */
export interface Change {
  readonly type: "put" | "delete";
  readonly key: Key;
  readonly record: EncodedKeyValue;
  /** Sub-revision: position of the change in its transaction. */
  readonly sub: number;
}

/** All changes of one main revision, in order. */
export interface RevisionChanges {
  readonly revision: number;
  /** Empty when `unlisted` is set. */
  readonly changes: readonly Change[];
  /** Set when the changes are too many to hold in memory. */
  readonly unlisted?: UnlistedChanges;
}

/** The changes of a large revision, which are only in the store. */
export interface UnlistedChanges {
  readonly puts: number;
  readonly deletes: number;
  /** Opens a cursor over the changes. Compaction of the revision is delayed until it is closed. */
  open(): ChangeCursor;
}

export interface ChangeCursor {
  /**
   * Reads at most `maxChanges` changes, starting at sub-revision `sub`. Returns an empty array at
   * the end of the revision.
   */
  read(sub: number, maxChanges: number): readonly Change[] | "compacted";
  close(): void;
}

/**
 * Methods that do the slow part of a read in advance and asynchronously, so that the synchronous
 * read that follows does not block the event loop.
 */
export interface Prefetching {
  /** Whether recent reads missed the page cache. If not, the prefetch methods do nothing. */
  readonly isCold: boolean;
  prefetch(refs: readonly RecordRef[]): Wait;
  /** Prefetches the record of each key at its revision (0 = the newest). */
  prefetchKeys(keys: readonly KeyAt[]): Wait;
  /** Counts the range in steps and caches the result, so that the next `count` is quick. */
  prepareCount(query: RangeQuery): Wait;
}

export interface KeyAt {
  readonly key: Key;
  readonly revision: number;
}

/**
 * The writes of one request. They share one main revision, and get sub-revisions in order (AP-05).
 */
export interface WriteTransaction {
  /** The revision that the transaction's own reads see. It advances with the first change. */
  readonly revision: number;
  readonly prefetching: Prefetching;
  /** The four reads work as in `Store`, but see this transaction's writes. */
  range(query: RangeQuery): RangeOutcome;
  locate(query: RangeQuery, onCut?: (lastKey: Key) => void): RecordRef[];
  count(query: RangeQuery): number;
  firstCreated(query: RangeQuery, order: ByCreation): FirstCreated | undefined;
  put(key: Key, value: Buffer, lease: bigint): void;
  /** Deletes the first `keysMax` keys of the range, or all, and returns them in order. */
  deleteRange(key: Key, rangeEnd: Key, keysMax?: number): Key[];
  /**
   * Prefetches the records that the WriteObserver will read during a `deleteRange` with the same
   * arguments.
   */
  prefetchDelete(key: Key, rangeEnd: Key, keysMax: number): Wait;
  /** Deletes the keys attached to a lease, in key order. */
  deleteLeased(lease: bigint, budget: WorkBudget): Sliced<void>;
  /** Makes the writes visible, and returns the changes; undefined if nothing changed. */
  end(): RevisionChanges | undefined;
}

export interface WriteObserver {
  /**
   * Called before each put or delete, even if the key does not exist. `valueBytes` is undefined for
   * a delete.
   */
  beforeWrite(key: Key, valueBytes: number | undefined): void;
}

/** A range pinned at a revision and read in slices. */
export interface RangeCursor {
  readonly revision: number;
  /**
   * Whether all records have been read. A short batch does not imply this, because a batch may stop
   * at the last prefetched record.
   */
  readonly isAtEnd: boolean;
  /**
   * Prefetches and counts in advance, so that reads do not block the event loop. Call before each
   * batch and before `count`. If it returns a promise, await it and call again.
   */
  prepare(): Wait;
  /**
   * The next records, at most `maxRecords` and about `maxBytes`; an empty array at the end.
   * Returns "compacted" if compaction stopped waiting for this cursor.
   */
  next(maxRecords: number, maxBytes: number): EncodedKeyValue[] | "compacted";
  /** Like `next`, but appends the records to a range response and returns their number. */
  encode(writer: ByteWriter, maxRecords: number, maxBytes: number): number | "compacted";
  /**
   * Skips records as `next` would and returns their sizes, without reading them if possible.
   * Returns an empty array at the end.
   */
  sizes(maxRecords: number, maxBytes?: number): number[] | "compacted";
  /** Keys in the whole range at the pinned revision, whatever the limit. */
  count(): number | "compacted";
  /** Remembers the position for `restart`. */
  mark(): void;
  /** Moves back to the position saved by `mark`, or to the first record if none was saved. */
  restart(): void;
  /** Releases the pinned revision. Must always be called, because compaction waits for it. */
  close(): void;
}

/**
 * The keys that were deleted exactly at the compacted revision. A watch may still start there, so
 * their tombstones stay until the next compaction (CP-03). The next compaction needs a newer
 * revision, and so a write, which NOSPACE forbids. These tombstones therefore must not count toward
 * a limit, or deleting and compacting could not clear the alarm.
 */
export interface KeptTombstones {
  /** The part of the key index's memory that these tombstones take. */
  indexBytes: number;
  /** The total length of the deleted keys. */
  keyBytes: number;
}

/** For metrics. Counts begin when the store is opened. */
export interface StoreStats {
  /** Bytes of all keys and values put. */
  readonly putBytes: number;
  /** Open readers that delay compaction of the revision they read. */
  readonly pinnedReads: number;
  /** The memory that the key index takes. */
  readonly indexBytes: number;
  /** Compaction steps that worked on the index. */
  readonly indexSteps: number;
  readonly droppedRecords: number;
  /** Compaction steps that only waited for a reader, a hash or a checkpoint. */
  readonly waitSteps: number;
}

export type CompactOutcome = "ok" | "compacted" | "future";

export interface HashOutcome {
  readonly hash: number;
  readonly compactRevision: number;
  readonly hashRevision: number;
}

export interface Store extends Prefetching {
  readonly currentRevision: number;
  /** The revision of the latest compaction, or -1 if the store was never compacted. */
  readonly compactRevision: number;
  /** Keys that are not deleted at the current revision. */
  readonly keyCount: number;
  /** The revisions of keys that are not a current value: older versions, and deletes. */
  readonly historyCount: number;
  /** Reads one key, or counts a range. To read many keys, use `openRange` or `locate`. */
  range(query: RangeQuery): RangeOutcome;
  /**
   * Returns references to the first `query.limit` records of a range, without reading them or
   * counting the range. The caller makes sure that the revision exists and is not compacted, or is
   * pinned. With `onCut`, it may stop early after skipping many keys that do not exist at the
   * revision, and passes the last skipped key to `onCut`.
   */
  locate(query: RangeQuery, onCut?: (lastKey: Key) => void): RecordRef[];
  /** Counts the keys in a range. As for `locate`, the revision must be readable. */
  count(query: RangeQuery): number;
  /**
   * Finds the range's first key in `order` without a scan. Undefined if the caller must scan. The
   * query's revision must not be 0.
   */
  firstCreated(query: RangeQuery, order: ByCreation): FirstCreated | undefined;
  pin(revision: number): RevisionPin;
  /** The keys attached to a lease; undefined when they are more than `keysMax`. */
  leasedKeys(lease: bigint, keysMax?: number): Key[] | undefined;
  openRange(query: RangeQuery): RangeCursor | "compacted" | "future";
  /** The live record of one key at a revision (0 = current); undefined when there is none. */
  get(key: Key, revision: number): EncodedKeyValue | undefined;
  /**
   * The length of a key's newest value, even if an open transaction wrote it; undefined if the key
   * does not exist. The value is not read.
   */
  valueBytes(key: Key): number | undefined;
  begin(observer?: WriteObserver): WriteTransaction;
  /** Marks `revision` compacted at once; `compactStep` removes the records later. */
  compact(revision: number): CompactOutcome;
  /**
   * Removes at most `maxRecords` compacted records, and returns false when none is left. member/
   * calls this in the background.
   */
  compactStep(maxRecords: number): boolean;
  /** Prefetches what the next `compactStep` will read. */
  prefetchCompactStep(maxRecords: number): Wait;
  readonly isCompacting: boolean;
  readonly keptTombstones: Readonly<KeptTombstones>;
  readonly recordSizes: Readonly<Pick<RecordSizes, "save" | "total">>;
  readonly stats: StoreStats;
  /**
   * Returns the changes from revision `lo` on, for watchers. It returns whole revisions only, up to
   * about `maxChanges` and CHANGES_BYTES_MAX, and stops before a revision with more than
   * LISTED_CHANGES_MAX changes. Returns "large" if the first revision has that many, and
   * "compacted" if `lo` is below the compact revision.
   */
  changesFrom(lo: number, maxChanges: number): RevisionChanges[] | "compacted" | "large";
  /** Changes starting at (`main`, `sub`). Unlike `changesFrom`, it may end inside a revision. */
  changesWithin(main: number, sub: number, maxChanges: number): RevisionChanges[] | "compacted";
  /** Prefetches what `changesWithin` or `changesFrom` will read. Call it even if not `isCold`. */
  prefetchChanges(main: number, sub: number, maxChanges: number): Wait;
  /**
   * A lower bound for the first revision >= `lo` that changes a key in [key, end). Returns
   * currentRevision + 1 if there is none, and `lo` if the range has too many keys to check. `lo`
   * must not be below the compact revision.
   */
  nextChange(key: Key, end: Key, lo: number): number;
  /** The HashKV computed during the compaction at `revision`, if it is still cached. */
  compactionHash(revision: number): HashOutcome | undefined;
  /** Computes HashKV (MA-06) in steps. Between them, awaits `rest` or yields to the event loop. */
  hashKv(
    revision: number,
    rest?: () => Promise<void>,
  ): Promise<HashOutcome | "compacted" | "future">;
}

/** A store that keeps its key index on the disk as well. */
export interface CheckpointingStore extends Store {
  /**
   * Whether a restart would replay enough records to justify a checkpoint. `isLast`: the store is
   * about to be closed, or sent to another member.
   */
  isCheckpointDue(isLast: boolean): boolean;
  /**
   * Writes the key index to a file, to speed up the next start. Works in small steps while the
   * store stays in use. It awaits `rest` after each step, unless so many writes arrive that it
   * would fall behind. Returns false if a compaction or checkpoint is running, or there is no
   * checkpoint directory. Rejects on a disk error; the previous checkpoint then stays valid.
   */
  checkpoint(rest?: () => Promise<void>): Promise<boolean>;
}
