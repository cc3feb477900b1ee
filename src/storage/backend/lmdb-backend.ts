/**
 * The LMDB backend. It reads on the main thread, and store-writer.ts commits.
 *
 * Layout: the store is `<directory>/data-NNNNNN.mdb` with the highest number, which grows with each
 *   defragmentation. Each value is followed by its checksum (record-checksum.ts). The file `in-use`
 *   counts unclean exits (use-mark.ts).
 * See docs/internals/storage.md.
 */
import { mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as yieldNow } from "node:timers/promises";
import { assert, type Wait } from "#base";
import { BackendFailed } from "./errors.ts";
import { snapshotOfView } from "./bbolt-snapshot.ts";
import { outermostKey } from "./lmdb-cursor.ts";
import type { OpenFile } from "./open-file.ts";
import type { BinaryDatabase, EnvironmentSize } from "./lmdb-env.ts";
import { type StartedSnapshot, startSnapshot } from "./lmdb-snapshot.ts";
import { openStoreFile } from "./lmdb-store-file.ts";
import { META_INDEX_KEY, META_TERM_KEY, readApplied, rowsOf } from "./lmdb-rows.ts";
import { namedError, openView } from "./lmdb-view.ts";
import { mergeRows } from "./merge.ts";
import { checkAfter, markUse, unmarkUse, type UseMark } from "./use-mark.ts";
import { newestSequence, storeFileOf } from "./read-only-backend.ts";
import { APPEND_TABLE, Overlay } from "./overlay.ts";
import { openStoreWriter, type StoreWriter, syncPath } from "./store-writer.ts";
import {
  KEY_BYTES_MAX,
  type AppliedPoint,
  type Backend,
  type Compression,
  type ReadView,
  type Row,
  type StoreFile,
  type BboltSnapshot,
  type SnapshotContent,
  type Table,
  type VerifiedSlice,
  type PrefetchSettings,
} from "./types.ts";

export interface LmdbBackendOptions extends PrefetchSettings {
  /**
   * The store's directory, which only this backend may use. It is created if missing, but its
   * parent must exist.
   */
  readonly directory: string;
  /** Skips validating the file's pages, because this process has just done so. */
  readonly isChecked?: boolean;
  /**
   * Whether to compress records as they are written. By default they are compressed only if the
   * store already supports compressed rows (format 2).
   */
  readonly compresses?: boolean | undefined;
  /**
   * The memory budget for uncommitted writes. After a batch that far exceeds it, LMDB's buffers are
   * freed.
   */
  readonly overlayBytes?: number | undefined;
  /**
   * For a store that is discarded after a crash: commits do not wait for the disk, and the store is
   * durable only when `close` has resolved. It cannot be defragmented.
   */
  readonly isDraft?: boolean;
}

/**
 * A batch is oversized if it exceeds `overlayBytes` by this factor. Only a large delete does;
 * ordinary batches end near that budget.
 */
const OVERSIZED_FACTOR = 1.5;

export async function openLmdbBackend(options: LmdbBackendOptions): Promise<Backend> {
  const { directory, isChecked, compresses, isDraft, overlayBytes, ...prefetch } = options;
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const sequence = await newestFile(directory);
  const path = storeFileOf(directory, sequence);
  const mark = markUse(directory);
  const check = isChecked === true ? undefined : checkAfter(mark, path);
  const mode = isDraft === true ? "draft" : "write";
  let writer: StoreWriter | undefined;
  try {
    writer = await openStoreWriter({ path, mode, check, compresses, prefetch });
    return new LmdbBackend(writer, { directory, sequence, mark, overlayBytes });
  } catch (error) {
    await writer?.file.close();
    // The open failed without crashing the process, so it does not count as an unclean exit.
    unmarkUse(directory, mark);
    throw error;
  }
}

interface Place {
  readonly directory: string;
  readonly sequence: number;
  readonly mark: UseMark;
  readonly overlayBytes: number | undefined;
}

class LmdbBackend implements Backend {
  applied: AppliedPoint;
  durable: AppliedPoint;
  readonly #writer: StoreWriter;
  readonly #directory: string;
  readonly #mark: UseMark;
  #sequence: number;
  readonly #overlay = new Overlay();
  readonly #oversizedBytes: number;
  /** An abandoned backend commits nothing more. */
  #state: "open" | "abandoned" | "closed" = "open";
  #lastCommit: Promise<void> = Promise.resolve();
  /** Set while a defragmentation runs, and resolves when it has ended in any way. */
  #defragmenting: Promise<unknown> | undefined;
  readonly #views = new Set<ReadView>();
  readonly #snapshots = new Set<StartedSnapshot>();

  constructor(writer: StoreWriter, { directory, sequence, mark, overlayBytes }: Place) {
    this.#writer = writer;
    this.#directory = directory;
    this.#sequence = sequence;
    this.#mark = mark;
    this.#oversizedBytes = OVERSIZED_FACTOR * (overlayBytes ?? Number.POSITIVE_INFINITY);
    this.applied = readApplied((table, key) => this.get(table, key));
    this.durable = this.applied;
    this.#overlay.setLastKey(outermostKey(this.#database(APPEND_TABLE), true) ?? Buffer.alloc(0));
  }

  get #file(): OpenFile {
    return this.#writer.file;
  }

  get failure(): BackendFailed | undefined {
    return this.#writer.failure;
  }

  get pendingOperations(): number {
    return this.#overlay.current.operations;
  }

  get pendingBytes(): number {
    return this.#overlay.current.bytes;
  }

  get overlayBytes(): number {
    return this.#overlay.bytes;
  }

  get compression(): Compression {
    if (!this.#file.isCompressed) return "none";
    return this.#writer.compresses ? "active" : "inactive";
  }

  get isCold(): boolean {
    return this.#file.prefetcher.isCold;
  }

  prefetch(keys: readonly Buffer[]): Wait {
    const stored = keys.filter((key) => this.#overlay.sizeOf("key", key) === undefined);
    return this.#file.prefetcher.rows(stored);
  }

  prefetchScan(lo: Buffer, limit: number, bytesMax: number): Wait {
    if (this.#overlay.holdsFrom(lo)) return undefined;
    return this.#file.prefetcher.scan(lo, limit, bytesMax);
  }

  sizeOf(table: Table, key: Buffer): number | undefined {
    const found = this.#overlay.sizeOf(table, key);
    if (found !== undefined) return found ?? undefined;
    try {
      return this.#file.sizeOf(table, key);
    } catch (error) {
      throw this.#readFailure(table, error);
    }
  }

  get(table: Table, key: Buffer, isBorrowed = false): Buffer | undefined {
    const found = this.#overlay.get(table, key);
    if (found !== undefined) return found ?? undefined;
    try {
      return this.#file.get(table, key, isBorrowed);
    } catch (error) {
      throw this.#readFailure(table, error);
    }
  }

  scan(
    table: Table,
    lo: Buffer,
    hi: Buffer | undefined,
    limit: number,
    bytesMax = Number.POSITIVE_INFINITY,
  ): Row[] {
    try {
      const { next, close } = rowsOf(this.#database(table), table, lo, hi);
      try {
        const cursors = this.#overlay.cursors(table, lo);
        return mergeRows(next, cursors, hi, { limit, bytesMax });
      } finally {
        close();
      }
    } catch (error) {
      throw this.#readFailure(table, error);
    }
  }

  /**
   * Chooses the error to throw for a failed read. If the store was replaced and closed during the
   * read, the failure must not be reported as corruption.
   */
  #readFailure(table: Table, error: unknown): unknown {
    if (this.#writer.isUnreadable) return this.failure;
    if (this.#state === "closed")
      return new BackendFailed(
        "the store was replaced during the read; retry the request",
        "CLOSED",
      );
    return namedError(table, error, this.#file.path);
  }

  put(table: Table, key: Buffer, value: Buffer): number {
    assert(
      key.length > 0 && key.length <= KEY_BYTES_MAX,
      "a key must have 1 to KEY_BYTES_MAX bytes",
    );
    return this.#overlay.put(table, key, value);
  }

  delete(table: Table, key: Buffer): void {
    this.#overlay.delete(table, key);
  }

  setApplied(point: AppliedPoint): void {
    this.applied = point;
  }

  commit(): Promise<void> {
    if (this.failure !== undefined) return Promise.reject(this.failure);
    assert(this.#state !== "closed", "commit on a closed backend");
    if (this.#state === "abandoned") return this.#lastCommit;
    const applied = this.applied;
    const before = this.#overlay.sealed.at(-1)?.applied ?? this.durable;
    if (applied.index !== before.index || applied.term !== before.term) {
      this.put("meta", META_INDEX_KEY, bigEndian(applied.index));
      this.put("meta", META_TERM_KEY, bigEndian(applied.term));
    }
    if (this.pendingOperations === 0) return this.#lastCommit;
    const { parts, bytes } = this.#overlay.seal(applied);
    return (this.#lastCommit = this.#writer.commit(parts, bytes > this.#oversizedBytes, () => {
      this.durable = applied;
      this.#overlay.dropOldest();
    }));
  }

  abandon(): void {
    if (this.#state === "open") this.#state = "abandoned";
  }

  openReadView(): ReadView {
    const view = openView(this.#file, (closed) => {
      this.#views.delete(closed);
      this.#writer.reopenIfDue();
    });
    this.#views.add(view);
    return view;
  }

  get filePath(): string {
    return this.#file.path;
  }

  async openBboltSnapshot(content: SnapshotContent = "exact"): Promise<BboltSnapshot> {
    while (this.#defragmenting !== undefined) await this.#defragmenting;
    assert(this.#state !== "closed", "snapshot of a closed backend");
    const file = this.#file;
    // The snapshot thread opens the file by path. If the file was moved or deleted, read it on this
    // thread instead: the open file may be the last copy of the data.
    if (!file.isAtPath) return await snapshotOfView(this.openReadView(), yieldNow, content);
    const started = startSnapshot(file, content);
    file.hold();
    this.#snapshots.add(started);
    void started.ended.then(() => {
      this.#snapshots.delete(started);
      file.release();
      this.#writer.reopenIfDue();
    });
    return started.snapshot;
  }

  async openFile(): Promise<StoreFile> {
    assert(this.#state !== "closed", "file copy of a closed backend");
    return await this.#writer.hold(() => openStoreFile(this.#file.path, this.openReadView()));
  }

  async verify(lo: Buffer, bytesMax: number): Promise<VerifiedSlice> {
    if (this.#state === "closed") throw new BackendFailed("the store is closed", "CLOSED");
    // Defragmentation would replace the file before it could be checked, so report no progress.
    if (this.#defragmenting !== undefined) return { bytes: 0, next: lo };
    return await this.#writer.verify(lo, bytesMax);
  }

  storedRows(table: Table): number {
    return (this.#database(table).getStats() as { entryCount: number }).entryCount;
  }

  sizeBytes(): Readonly<EnvironmentSize> {
    return this.#file.size;
  }

  async defragment(): Promise<void> {
    if (this.#defragmenting !== undefined) return;
    // Snapshot threads open the file by path, so keep it in place until they have opened it.
    const viewed = Promise.allSettled(Array.from(this.#snapshots, (snapshot) => snapshot.viewed));
    const target = storeFileOf(this.#directory, this.#sequence + 1);
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#defragmenting = promise;
    try {
      await this.#writer.defragment(target, viewed);
      this.#sequence += 1;
    } finally {
      this.#defragmenting = undefined;
      resolve();
    }
  }

  async close(): Promise<void> {
    if (this.#state === "closed") return;
    const last = this.failure === undefined ? this.commit() : undefined;
    this.#state = "closed";
    const closed = this.#writer.close(async () => {
      // LMDB must not be closed with open readers. Later reads on these views fail an assertion.
      for (const reader of [...this.#views, ...this.#snapshots]) reader.close();
      await Promise.all(Array.from(this.#snapshots, ({ ended }) => ended));
    });
    await Promise.allSettled([last, closed]);
    unmarkUse(this.#directory, this.#mark);
    await Promise.all([last, closed]);
  }

  #database(table: Table): BinaryDatabase {
    return this.#file.environment.tables.get(table) as BinaryDatabase;
  }
}

/** Returns the current store file's number, and removes leftovers of a defragmentation. */
async function newestFile(directory: string): Promise<number> {
  const names = readdirSync(directory);
  const newest = newestSequence(names) ?? 1;
  for (const name of names) {
    const sequence = newestSequence([name.replace(/(\.tmp)?(-lock)?$/, "")]);
    if (sequence === undefined) continue;
    const isCurrent = sequence === newest;
    if (isCurrent && !name.includes(".tmp")) continue;
    // A killed process may not have synced the name of the file that replaces this one.
    await syncPath(directory);
    rmSync(join(directory, name), { force: true });
  }
  return newest;
}

function bigEndian(value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeUInt32BE(Math.floor(value / 0x1_0000_0000), 0);
  bytes.writeUInt32BE(value >>> 0, 4);
  return bytes;
}
