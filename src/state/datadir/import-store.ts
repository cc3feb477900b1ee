/**
 * Builds a store from a bbolt snapshot, written by Holdfast or by etcd.
 *
 * The snapshot is untrusted. Its pages are checked as they are read (snapshot/), and its rows here.
 * A row that the store could not hold or open is refused by bucket and key, and the partial store
 * is never used.
 *
 * Invariant: an import is finished once table `local` has a marker row. The last commit writes that
 * row together with the applied index and term, which are zero until then.
 */
import { assert, closing, codeOf, parentOf } from "#base";
import { type AppliedPoint, type Backend, type EtcdTable, SLICE_ROWS } from "#backend";
import { META_CONSISTENT_INDEX, META_TERM, PAGE_BYTES, TABLES } from "#backend";
import { type Disk, DiskTooFull, type Timers, yieldToLoop } from "#io";
import { BboltFile, type BucketRow } from "#snapshot";
import { decodeHiddenLease, encodeLeaseRecord, marshal } from "#wire";
import { checkRow, RowChecker } from "./row-checker.ts";
import { SnapshotRefused } from "./errors.ts";

const MARK = Buffer.from("imported", "latin1");
/**
 * The import commits once this many bytes are pending. The size keeps syncs rare, while two
 * reusable batches still fit in memory.
 */
const BATCH_BYTES = 15 * 1024 * 1024;
/** The disk space that an empty store needs: LMDB's lock file and meta pages, plus a margin. */
const NEW_STORE_BYTES = 128 * 1024;
/** LMDB's headers and the checksum of a row, rounded up. */
const ROW_OVERHEAD_BYTES = 32;
/** The free space that a member needs beside its store to start and accept writes. */
export const WORKING_BYTES = 16 * 1024 * 1024;

/** WORKING_BYTES, or less on a small disk. */
export function workingBytesOn(diskBytes: number): number {
  return Math.min(WORKING_BYTES, diskBytes / 20);
}

/** Called for each imported row. Returning false leaves the row out. */
export type RowFilter = (table: EtcdTable, row: BucketRow) => boolean;

export interface ImportOptions {
  readonly disk: Disk;
  readonly timers: Timers;
  readonly snapshotPath: string;
  /** Where the store is built; emptied first. Must share a file system with the old store. */
  readonly directory: string;
  readonly openBackend: (directory: string) => Promise<Backend>;
  /** The applied index and term that the sender declared. Defaults to those in the snapshot. */
  readonly point?: AppliedPoint;
  /** Overrides the snapshot's applied point, for a store that starts with a new WAL. */
  readonly newPoint?: AppliedPoint;
  readonly keeps?: RowFilter;
  /** Fails unless enough disk space is left for a member to accept writes. */
  readonly needsWorkingSpace?: boolean;
  /** Called before the last commit, to write additional rows. */
  readonly finish?: (backend: Backend) => void;
  /** Called with the complete store, before it is closed. */
  readonly use?: (backend: Backend) => Promise<void>;
}

/**
 * Resolves when the store is complete and durable. Rejects with SnapshotCorrupt or SnapshotRefused
 * for a bad snapshot, or with a disk or backend error.
 */
export async function importStore(options: ImportOptions): Promise<AppliedPoint> {
  const { disk, directory } = options;
  if (await disk.exists(directory)) await disk.remove(directory);
  return closing(disk.open(options.snapshotPath, "read"), async (file) => {
    const bbolt = await BboltFile.open(file, { reusesBuffers: true });
    await disk.makeDirectory(directory, 0o700);
    const point = await build(options, bbolt).catch(async (error: unknown) => {
      if (codeOf(error) !== "ENOSPC") throw error;
      if (await disk.exists(directory)) await disk.remove(directory);
      const { freeBytes } = await disk.space(parentOf(directory));
      throw new DiskTooFull(parentOf(directory), await bytesToImport(bbolt), freeBytes);
    });
    // The rows are durable; now sync the directory entries too.
    await disk.syncDirectory(directory);
    await disk.syncDirectory(parentOf(directory));
    return point;
  });
}

async function build(options: ImportOptions, bbolt: BboltFile): Promise<AppliedPoint> {
  await requireSpaceForStore(options.disk, options.directory);
  const backend = await options.openBackend(options.directory);
  const point = await closing(backend, () => new Import(options, bbolt, backend).run());
  if (options.needsWorkingSpace === true) {
    const { freeBytes, totalBytes } = await options.disk.space(options.directory);
    const spareBytes = workingBytesOn(totalBytes);
    if (freeBytes < spareBytes) throw new DiskTooFull(options.directory, spareBytes, freeBytes);
  }
  return point;
}

/** The disk space that an import needs. A row takes whole pages, or an even share of one. */
async function bytesToImport(bbolt: BboltFile): Promise<number> {
  let pages = 0;
  for (const table of TABLES) {
    for await (const rows of bbolt.rows(table)) {
      for (const { key, value } of rows) {
        const share = (key.length + value.length + ROW_OVERHEAD_BYTES) / PAGE_BYTES;
        pages += share > 0.5 ? Math.ceil(share) : 1 / Math.floor(1 / share);
      }
    }
  }
  return Math.ceil(pages * PAGE_BYTES * 1.01) + WORKING_BYTES;
}

/**
 * Throws if the disk lacks space for a new store. Call before creating one, because LMDB crashes
 * the process when its first pages do not fit.
 */
export async function requireSpaceForStore(disk: Disk, directory: string): Promise<void> {
  if ((await disk.space(directory)).freeBytes >= NEW_STORE_BYTES) return;
  const error = new Error(`no space left on device (${directory})`);
  throw Object.assign(error, { code: "ENOSPC", path: directory });
}

/**
 * The applied point of a completed import. Undefined if the import is incomplete, the store was not
 * imported, or entries have been applied since.
 */
export function importedPoint(backend: Backend): AppliedPoint | undefined {
  const mark = backend.get("local", MARK);
  if (mark === undefined || !mark.equals(markOf(backend.applied))) return undefined;
  return backend.applied;
}

/** Commits all pending rows, and with them marks the import as complete at `point`. */
export async function commitImport(backend: Backend, point: AppliedPoint): Promise<void> {
  backend.setApplied(point);
  backend.put("local", MARK, markOf(point));
  await backend.commit();
  assert(markOf(backend.durable).equals(markOf(point)), "a complete store must be durable");
}

function markOf({ index, term }: AppliedPoint): Buffer {
  return Buffer.from(JSON.stringify({ index, term }));
}

class Import {
  readonly #options: ImportOptions;
  readonly #bbolt: BboltFile;
  readonly #backend: Backend;
  readonly #rows = new Map<EtcdTable, number>();
  /** The commit of the previous batch. */
  #committed: Promise<void> = Promise.resolve();

  constructor(options: ImportOptions, bbolt: BboltFile, backend: Backend) {
    this.#options = options;
    this.#bbolt = bbolt;
    this.#backend = backend;
  }

  async run(): Promise<AppliedPoint> {
    const backend = this.#backend;
    const checker = new RowChecker(this.#options.snapshotPath);
    // Copy leases last: restoring their checkpoints needs the snapshot's index from `meta`.
    for (const table of TABLES) if (table !== "lease") await this.#copyTable(table, checker);
    await this.#copyTable("lease", checker);
    const point = this.#pointOf(checker.applied);
    await this.#committed;
    this.#checkCounts();
    assert(backend.applied.index === 0, "an incomplete store must have no applied index");
    this.#options.finish?.(backend);
    await commitImport(backend, point);
    await this.#options.use?.(backend);
    return point;
  }

  async #copyTable(table: EtcdTable, checker: RowChecker): Promise<void> {
    const backend = this.#backend;
    const { keeps } = this.#options;
    let count = 0;
    let sinceYield = 0;
    for await (const rows of this.#bbolt.rows(table)) {
      for (const row of rows) {
        checkRow(checker, table, row);
        if (keeps?.(table, row) === false || isOwnMeta(table, row)) continue;
        const value = table === "lease" ? storedLease(row.value, checker.applied) : row.value;
        backend.put(table, row.key, value);
        count += 1;
      }
      if (backend.pendingBytes >= BATCH_BYTES) await this.#commitBatch();
      sinceYield += rows.length;
      if (sinceYield < SLICE_ROWS) continue;
      sinceYield = 0;
      await yieldToLoop(this.#options.timers);
    }
    this.#rows.set(table, count);
    await this.#commitBatch();
  }

  /**
   * Starts committing the current batch. Waits for the previous commit first, so that at most two
   * batches are in memory.
   */
  async #commitBatch(): Promise<void> {
    await this.#committed;
    this.#committed = this.#backend.commit();
    // A failure is reported where the promise is next awaited.
    this.#committed.catch(() => undefined);
  }

  #pointOf(found: AppliedPoint): AppliedPoint {
    const { point, newPoint, snapshotPath } = this.#options;
    if (newPoint !== undefined) return newPoint;
    if (point === undefined) return found;
    // Prefer the index and term that the sender declared. etcd before 3.5 stores no term, and its
    // stored index may lag because it omits entries that changed nothing.
    if (found.index <= point.index) return point;
    throw new SnapshotRefused(
      snapshotPath,
      `the snapshot contains index ${found.index}, but its sender declared index ${point.index}`,
    );
  }

  #checkCounts(): void {
    for (const [table, wanted] of this.#rows) {
      const found = this.#backend.storedRows(table);
      // `meta` may have extra rows, because the store adds its applied index and term.
      if (table === "meta" ? found < wanted : found !== wanted) {
        throw new Error(
          `${found} rows of bucket ${table} arrived in ${this.#options.directory}, ` +
            `${wanted} were written: the new store cannot be trusted`,
        );
      }
    }
  }
}

/** Whether a row holds the applied index or term, which the backend writes itself. */
function isOwnMeta(table: EtcdTable, row: BucketRow): boolean {
  if (table !== "meta") return false;
  const name = row.key.latin1Slice();
  return name === META_CONSISTENT_INDEX || name === META_TERM;
}

/**
 * Returns the lease row to store. A snapshot that Holdfast made for etcd keeps each lease's
 * remaining TTL (its checkpoint) in a form that etcd ignores. This function restores the
 * checkpoint, unless etcd has applied entries since and so may have renewed the lease.
 */
function storedLease(value: Buffer, { index }: AppliedPoint): Buffer {
  const lease = decodeHiddenLease(value);
  if (lease === undefined) return value;
  if (lease.index === index) return marshal(encodeLeaseRecord, lease);
  return marshal(encodeLeaseRecord, { ...lease, remainingTtlSeconds: 0 });
}
