/**
 * An ordered key-value store with named tables, one writer and atomic batches.
 *
 * Invariant: `put` and `delete` are visible to `get` and `scan` at once, through the overlay, and
 *   become durable with their batch. Batches become durable in order.
 * Ownership: keys and values passed in are copied; returned buffers belong to the caller.
 * Errors: a failed commit or sync is fatal and never retried. From then on `failure` is set,
 *   `commit` rejects with it, and the store must be reopened.
 */
import type { Wait } from "#base";
import type { ThreadMonitor } from "#thread";

export const TABLES = [
  "alarm",
  "auth",
  "authRoles",
  "authUsers",
  "cluster",
  "key",
  "lease",
  "members",
  "members_removed",
  "meta",
] as const;
/** etcd's buckets, under etcd's names. */
export type EtcdTable = (typeof TABLES)[number];
/** `local` holds this member's own bookkeeping. It is never hashed or put in a bbolt snapshot. */
export type Table = EtcdTable | "local";
export const TABLE_NAMES: readonly Table[] = [...TABLES, "local"];

/** Keys of table `meta` that the backend itself writes (8 bytes big-endian each). */
export const META_CONSISTENT_INDEX = "consistent_index";
export const META_TERM = "term";
/**
 * Key of table `meta`: the state digest at the applied index (StateDigest in wire/). A new digest
 * algorithm needs a new key and STATE_DIGEST_TAG, so that the two kinds are never compared.
 */
export const META_DIGEST = Buffer.from("holdfast_digest2");

/** Key in `cluster` of the cluster version, such as "3.7.0". */
export const CLUSTER_VERSION = Buffer.from("clusterVersion");
/**
 * Key in table `cluster` that records how the cluster was created. The state digest excludes it,
 * because a member may lack it.
 */
export const CLUSTER_ORIGIN = Buffer.from("origin");
/** Key in table `cluster` that lists the earlier incarnations of a restored cluster. */
export const CLUSTER_ANCESTRY = Buffer.from("ancestry");
/** Key in table `cluster` that lists the members that `--force-new-cluster` has removed. */
export const CLUSTER_FORCED_OUT = Buffer.from("forced-out");
/** Keys in table `cluster` for the lineage, which records the writes that the store holds. */
export const CLUSTER_LINEAGE = Buffer.from("lineage");
export const CLUSTER_LINEAGE_HEAD = Buffer.from("lineage-head");

/** The file name of a new store. */
export const STORE_FILE_NAME = "data-000001.mdb";

/** The maximum key length. Callers must check client-supplied names against it. */
export const KEY_BYTES_MAX = 1978;

/**
 * Page size of a new store; an existing one keeps its own. With 4 KiB pages, 1 KiB rows waste a
 * fifth of the file, which is still written, cached and sent to peers.
 */
export const PAGE_BYTES = 8192;

export interface AppliedPoint {
  readonly index: number;
  readonly term: number;
}

export interface Row {
  readonly key: Buffer;
  readonly value: Buffer;
}

/** Verified rows, concatenated in one buffer: key, value, key, value, and so on. */
export interface PackedRows {
  readonly bytes: Buffer;
  /** Where each key and each value ends in `bytes`. Never empty. */
  readonly ends: Uint32Array;
  /** The lowest possible key after the last row, where the next slice begins. */
  readonly nextKey: Buffer;
}

/** The durable state at the time of opening, unaffected by later writes. Must be closed. */
export interface ReadView {
  readonly applied: AppliedPoint;
  get(table: Table, key: Buffer): Buffer | undefined;
  /** Like Backend.scan. */
  scan(table: Table, lo: Buffer, hi: Buffer | undefined, limit: number, bytesMax?: number): Row[];
  /**
   * Yields the first rows of table `key` in [lo, hi), which for a large store are read and verified
   * on another thread. Each slice is valid until the next is requested. The iteration may stop
   * early, for example at a corrupt row, so use it through `scanRecords`.
   */
  packedRecords?(lo: Buffer, hi: Buffer): AsyncIterable<PackedRows>;
  close(): void;
}

/**
 * The raw store file at the time of opening, unaffected by later writes. Two reads yield the same
 * store, but may differ in unused pages. Must be closed.
 */
export interface StoreFile {
  readonly applied: AppliedPoint;
  readonly sizeBytes: number;
  /** Reads a row as of the time of opening. Throws CorruptRecord. */
  get(table: Table, key: Buffer): Buffer | undefined;
  /** Makes later reads use O_DIRECT, if they are of whole pages into an `alignedBuffer`. */
  bypassCache?(): void;
  /** Fills `into` from `offset`; settles with the bytes read, fewer only at the end. */
  read(into: Uint8Array, offset: number): Promise<number>;
  /** Reads in progress are allowed to finish. Idempotent. */
  close(): void;
}

/**
 * How a snapshot stores lease checkpoints. If log entries will be replayed on the snapshot, the
 * checkpoints are needed for the state digest to match. etcd must not see them, because it would
 * cap every later renewal at the checkpointed TTL. Hidden checkpoints meet both needs, because
 * Holdfast restores them on import. Only an exact snapshot has the optional alarms.
 */
export type SnapshotContent = "exact" | "hidden checkpoints" | "without checkpoints";

/** The whole store as a bbolt file. */
export interface BboltSnapshot {
  /** The last entry that the snapshot includes. */
  readonly applied: AppliedPoint;
  /** The revision of the newest record, or the compaction revision if that is higher. */
  readonly revision: number;
  readonly sizeBytes: number;
  /**
   * Yields the file from `offset` on, with the same bytes each time, in chunks of any size that the
   * caller owns. Rejects with CorruptRecord or DamagedTable on a corrupt row.
   */
  read(offset: number): AsyncIterable<Buffer>;
  /** Aborts reads in progress and releases the view. Idempotent. */
  close(): void;
}

export interface VerifiedSlice {
  /** Total size of the keys and values verified. */
  readonly bytes: number;
  /** The key at which to continue; undefined at the end of the table. */
  readonly next: Buffer | undefined;
}

/**
 * Whether the store compresses its records. "none": it has no compressed records (format 1).
 * "active": records are compressed as they are written. "inactive": new records are not compressed,
 * but older ones may be (format 2) until the store is defragmented.
 */
export type Compression = "none" | "active" | "inactive";

export interface Backend {
  readonly compression: Compression;
  /** Whether recent reads of table `key` missed the page cache. If so, call `prefetch` first. */
  readonly isCold: boolean;
  /**
   * Reads rows of table `key` on another thread, so that `get` and `sizeOf` need not wait for the
   * disk. It is only an optimization: callers may skip it, or not wait for it. Use it only for rows
   * that are never overwritten, because a commit does not invalidate the prefetched copies.
   */
  prefetch(keys: readonly Buffer[]): Wait;
  /**
   * Like `prefetch`, but for a scan of table `key` on the backend or on a ReadView. Call it even if
   * `isCold` is false.
   */
  prefetchScan(lo: Buffer, limit: number, bytesMax: number): Wait;
  /**
   * Returns the key's value, or undefined if it is absent. Throws CorruptRecord on a bad checksum.
   * With `isBorrowed` the value may be a view that is valid only until the next call of any
   * backend, which saves a copy.
   */
  get(table: Table, key: Buffer, isBorrowed?: boolean): Buffer | undefined;
  /** The value's size in bytes, without copying or verifying it. Undefined if the key is absent. */
  sizeOf(table: Table, key: Buffer): number | undefined;
  /**
   * Returns rows with lo <= key < hi (undefined = no upper bound) in key order: at most `limit`
   * rows and `bytesMax` bytes of values, but one row always fits. The rows are read synchronously
   * from one consistent view, so callers should page with a small `limit`. `lo` may be empty.
   */
  scan(table: Table, lo: Buffer, hi: Buffer | undefined, limit: number, bytesMax?: number): Row[];
  /** Writes a row, and returns the checksum stored with it. Keys have 1 to KEY_BYTES_MAX bytes. */
  put(table: Table, key: Buffer, value: Buffer): number;
  delete(table: Table, key: Buffer): void;
  /** Sets the log position of the writes so far. It is committed in the same batch. */
  setApplied(point: AppliedPoint): void;
  /** The position last given to `setApplied`, durable or not. */
  readonly applied: AppliedPoint;
  /** The position up to which writes are on disk. Earlier WAL entries may be released. */
  readonly durable: AppliedPoint;
  /** The number of puts and deletes since the last `commit` call. */
  readonly pendingOperations: number;
  /** The size of the puts and deletes since the last `commit` call, including keys and values. */
  readonly pendingBytes: number;
  /** Bytes of all writes that are not yet durable, including those being committed. */
  readonly overlayBytes: number;
  /** Set after a disk failure. Nothing becomes durable from then on. */
  readonly failure: Error | undefined;
  /**
   * Seals the pending operations into a batch and writes it off the main thread. Resolves when it
   * and all earlier batches are durable.
   */
  commit(): Promise<void>;
  /**
   * Declares the pending operations incomplete, such as half an entry, so that neither `commit` nor
   * `close` ever writes them. Reads still see them.
   */
  abandon(): void;
  /** A consistent view of what is durable now; `commit()` first to see everything applied. */
  openReadView(): ReadView;
  /**
   * Opens a consistent bbolt snapshot of the durable state; `commit()` first to include everything
   * applied. Must be closed. For backends without this method, use `snapshotOfView`.
   */
  openBboltSnapshot?(content?: SnapshotContent): Promise<BboltSnapshot>;
  /** The path of the open store file, which a defragmentation changes. Absent without a file. */
  readonly filePath?: string | undefined;
  /**
   * Opens the raw store file at its durable state; `commit()` first to include everything applied.
   * A copy saved alone in a directory as STORE_FILE_NAME opens as a store, including the source's
   * `local` table. Absent if the backend has no file.
   */
  openFile?(): Promise<StoreFile>;
  /**
   * Checks about `bytesMax` of table `key` from `lo` (may be empty), and the pages leading to those
   * rows. Rejects if it finds corruption (`isStoreDamage`) or cannot run the check.
   */
  verify(lo: Buffer, bytesMax: number): Promise<VerifiedSlice>;
  /** The table's row count on disk, ignoring writes that are not yet durable. */
  storedRows(table: Table): number;
  /**
   * Size of the store on disk, with and without free pages. `fixed` is the part of `inUse` that no
   * compaction frees: the file's header and each table's root page. `others` is the rest of the
   * tables other than `key`.
   */
  sizeBytes(): Readonly<{ total: number; inUse: number; fixed?: number; others?: number }>;
  /**
   * Gives free pages back to the file system; reads and writes go on meanwhile. Afterwards all
   * records are compressed if `compression` was "active", and otherwise none is.
   */
  defragment(): Promise<void>;
  /** Commits the pending writes, then closes the store. */
  close(): Promise<void>;
}

/**
 * When to commit a batch. etcd commits every 100 ms or 10 000 operations. Holdfast waits longer,
 * because each commit's syncs delay WAL syncs. The WAL already makes writes durable, so the only
 * cost is a longer replay at startup, which the operation limit bounds.
 */
export interface CommitInterval {
  readonly intervalMs: number;
  readonly operations: number;
}
export const COMMIT_INTERVAL: CommitInterval = { intervalMs: 5_000, operations: 10_000 };
/** Also commit at this size, since large values fill memory before the operation limit. */
export const COMMIT_BYTES = 8 * 1024 * 1024;

/** Whether the caller should commit now. `sinceLastMs` is the time since its last commit. */
export function shouldCommit(
  backend: Backend,
  sinceLastMs: number,
  interval: CommitInterval = COMMIT_INTERVAL,
): boolean {
  if (backend.pendingOperations >= interval.operations) return true;
  if (backend.pendingBytes >= COMMIT_BYTES) return true;
  if (sinceLastMs < interval.intervalMs) return false;
  return backend.pendingOperations > 0 || backend.applied.index !== backend.durable.index;
}

export interface PrefetchSettings {
  /** If set, lowers the size of the buffer that holds prefetched records for large reads. */
  readonly prefetchBytes?: number | undefined;
  /** Notified when a prefetch thread fails. By default, a failure emits a process warning. */
  readonly threads?: ThreadMonitor | undefined;
}
