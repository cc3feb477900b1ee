/**
 * The LMDB backend. The main thread reads and a writer thread commits.
 *
 * Layout: the store is `<directory>/data-NNNNNN.mdb` with the highest number, which grows with each
 *   defragmentation. Each value is followed by its checksum (record-checksum.ts). The file `in-use`
 *   counts unclean exits (use-mark.ts).
 * See docs/design/storage.md.
 */
import { fdatasync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as yieldNow } from "node:timers/promises";
import { promisify } from "node:util";
import { assert, AssertionError, BackgroundSync, errorText, type Wait } from "#base";
import { backendError, BackendFailed, CorruptRecord, DamagedTable } from "./errors.ts";
import { snapshotOfView } from "./bbolt-snapshot.ts";
import { outermostKey } from "./lmdb-cursor.ts";
import { OpenFile } from "./open-file.ts";
import { type BinaryDatabase, type EnvironmentSize, keyTableRoot } from "./lmdb-env.ts";
import { type StartedSnapshot, startSnapshot } from "./lmdb-snapshot.ts";
import { openStoreFile } from "./lmdb-store-file.ts";
import type { SizeReply } from "./lmdb-writer.ts";
import { META_INDEX_KEY, META_TERM_KEY, readApplied, readRecord, rowsOf } from "./lmdb-rows.ts";
import { mergeRows } from "./merge.ts";
import { checkAfter, markUse, unmarkUse, type UseMark } from "./use-mark.ts";
import { newestSequence, storeFileOf } from "./read-only-backend.ts";
import { APPEND_TABLE, type Batch, Overlay } from "./overlay.ts";
import type { TableRoot } from "./page-tree.ts";
import { ScanMemory } from "./scan-memory.ts";
import {
  KEY_BYTES_MAX,
  type AppliedPoint,
  type Backend,
  type Compression,
  type ReadView,
  type Row,
  type StoreFile,
  type BboltSnapshot,
  type Table,
  type VerifiedSlice,
  type PrefetchSettings,
} from "./types.ts";
import { WriterChannel } from "./writer-channel.ts";

export interface LmdbBackendOptions extends PrefetchSettings {
  /** Created when missing; its parent must exist. Owned by this backend alone. */
  readonly directory: string;
  /** Skips validating the file's pages, because this process has just done so. */
  readonly isChecked?: boolean;
  /** Whether records are compressed as they are written. Default: if the store has format 2. */
  readonly compresses?: boolean | undefined;
  /** Lowers the memory that is kept for later commits after a large one. */
  readonly overlayBytes?: number | undefined;
  /**
   * For a store that is discarded after a crash: commits do not wait for the disk, and the store is
   * durable only when `close` has resolved. It cannot be defragmented.
   */
  readonly isDraft?: boolean;
}

/** Ordinary batches end near the overlay's budget. Only a large delete goes this far beyond it. */
const OVERSIZED_FACTOR = 1.5;

interface Waiting {
  readonly batch: Batch;
  readonly settled: Promise<void>;
  resolve(): void;
  reject(error: Error): void;
}

export async function openLmdbBackend(options: LmdbBackendOptions): Promise<Backend> {
  const { directory, isChecked = false, compresses, isDraft } = options;
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const sequence = newestFile(directory);
  const path = storeFileOf(directory, sequence);
  const mark = markUse(directory);
  const check = isChecked ? undefined : checkAfter(mark, path);
  const channel = new WriterChannel({ path, check, compresses, isDraft });
  try {
    return new LmdbBackend({ ...options, mark }, sequence, channel, await channel.opened);
  } catch (error) {
    await channel.close();
    // The open failed without crashing the process, so it does not count as an unclean exit.
    unmarkUse(directory, mark);
    throw error;
  }
}

class LmdbBackend implements Backend {
  applied: AppliedPoint;
  durable: AppliedPoint;
  failure: BackendFailed | undefined;
  readonly #directory: string;
  readonly #mark: UseMark;
  readonly #compresses: boolean | undefined;
  readonly #prefetch: PrefetchSettings;
  #sequence: number;
  readonly #channel: WriterChannel;
  #file: OpenFile;
  #size: EnvironmentSize;
  readonly #overlay: Overlay;
  /** Batches that `commit` has closed but that are not yet durable, oldest first. */
  readonly #waiting: Waiting[] = [];
  /** The subset of `#waiting` that is held back while the writer is paused. */
  readonly #unsent: Waiting[] = [];
  #isWriterHeld = false;
  /** Resolves when the writer is resumed. */
  #writerReleased: Promise<void> = Promise.resolve();
  readonly #closeViews = new Set<() => void>();
  #isDefragmenting = false;
  #isAbandoned = false;
  /** Settles when the running defragmentation has ended. */
  #defragmented: Promise<unknown> = Promise.resolve();
  /** Snapshots whose threads have not opened the file yet. Defragmentation waits for them. */
  readonly #openingSnapshots = new Set<Promise<void>>();
  readonly #snapshots = new Set<StartedSnapshot>();
  readonly #oversizedBytes: number;
  /** LMDB still holds the page buffers of an oversized batch. */
  #isReopenDue = false;
  /** Set while the file is being reopened. Never rejects. */
  #reopening: Promise<void> | undefined;
  /** Set if that left no file to read from. */
  #reopenFailure: BackendFailed | undefined;
  #isClosed = false;
  readonly #draftSync: BackgroundSync | undefined;

  constructor(
    options: LmdbBackendOptions & { readonly mark: UseMark },
    sequence: number,
    channel: WriterChannel,
    size: EnvironmentSize,
  ) {
    const { directory, mark, compresses, overlayBytes, isDraft, ...prefetch } = options;
    this.#overlay = new Overlay(overlayBytes);
    this.#oversizedBytes = OVERSIZED_FACTOR * (overlayBytes ?? Number.POSITIVE_INFINITY);
    this.#directory = directory;
    this.#mark = mark;
    this.#compresses = compresses;
    this.#prefetch = prefetch;
    this.#sequence = sequence;
    this.#channel = channel;
    this.#size = size;
    this.#file = new OpenFile(storeFileOf(directory, sequence), () => this.#size.total, prefetch);
    const sync = (): Promise<void> => promisify(fdatasync)(this.#file.descriptor);
    this.#draftSync = isDraft === true ? new BackgroundSync(sync) : undefined;
    this.applied = readApplied((table, key) => this.get(table, key));
    this.durable = this.applied;
    this.#overlay.setLastKey(outermostKey(this.#database(APPEND_TABLE), true) ?? Buffer.alloc(0));
    channel.onExit = (failure) => this.#fail(failure);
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
    return this.#compresses === false ? "inactive" : "active";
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
        return mergeRows(next, cursors, hi?.latin1Slice(), { limit, bytesMax });
      } finally {
        close();
      }
    } catch (error) {
      throw this.#readFailure(table, error);
    }
  }

  /** A replaced store may be closed during a read. That must not be reported as corruption. */
  #readFailure(table: Table, error: unknown): unknown {
    if (this.#reopenFailure !== undefined) return this.#reopenFailure;
    if (this.#isClosed)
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
    assert(!this.#isClosed, "commit on a closed backend");
    const applied = this.applied;
    const last = this.#waiting.at(-1);
    if (this.#isAbandoned) return last?.settled ?? Promise.resolve();
    const before = last?.batch.applied ?? this.durable;
    const isAdvanced = applied.index !== before.index || applied.term !== before.term;
    if (!isAdvanced && this.pendingOperations === 0) return last?.settled ?? Promise.resolve();
    if (isAdvanced) {
      this.put("meta", META_INDEX_KEY, bigEndian(applied.index));
      this.put("meta", META_TERM_KEY, bigEndian(applied.term));
    }
    const batch = this.#overlay.seal(applied);
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const waiting = { batch, settled: promise, resolve, reject };
    this.#waiting.push(waiting);
    if (this.#isWriterHeld) this.#unsent.push(waiting);
    else this.#send(batch);
    return promise;
  }

  abandon(): void {
    this.#isAbandoned = true;
  }

  openReadView(): ReadView {
    const file = this.#file;
    const { root, tables } = file.environment;
    root.resetReadTxn();
    const transaction = root.useReadTransaction();
    // Reset again, so that later reads on the backend do not share this view's transaction.
    root.resetReadTxn();
    file.hold();
    let isOpen = true;
    let memory: ScanMemory | undefined;
    const close = (): void => {
      if (!isOpen) return;
      isOpen = false;
      this.#closeViews.delete(close);
      transaction.done();
      file.release();
      this.#reopenIfDue();
    };
    this.#closeViews.add(close);
    const database = (table: Table): BinaryDatabase => {
      assert(isOpen, "read from a closed view");
      return tables.get(table) as BinaryDatabase;
    };
    const get = (table: Table, key: Buffer): Buffer | undefined => {
      try {
        return readRecord(database(table), table, key, { transaction });
      } catch (error) {
        throw namedError(table, error, file.path);
      }
    };
    const rootOf = (): TableRoot => {
      assert(isOpen, "read from a closed view");
      try {
        return keyTableRoot(file.environment, transaction);
      } catch (error) {
        throw namedError("key", error, file.path);
      }
    };
    return {
      applied: readApplied(get),
      get,
      scan: (table, lo, hi, limit, bytesMax = Number.POSITIVE_INFINITY, isBorrowed = false) => {
        const into = isBorrowed ? (memory ??= new ScanMemory()).reset() : undefined;
        try {
          const { next, close } = rowsOf(database(table), table, lo, hi, { transaction }, into);
          try {
            return mergeRows(next, [], hi?.latin1Slice(), { limit, bytesMax });
          } finally {
            close();
          }
        } catch (error) {
          throw namedError(table, error, file.path);
        }
      },
      packedRecords: (lo, hi) => file.prefetcher.packed(rootOf, lo, hi),
      close,
    };
  }

  get filePath(): string {
    return this.#file.path;
  }

  async openBboltSnapshot(): Promise<BboltSnapshot> {
    while (this.#isDefragmenting) await this.#defragmented;
    assert(!this.#isClosed, "snapshot of a closed backend");
    const file = this.#file;
    // The thread opens the file by its path. Without one, this may be the last copy of the data.
    if (!file.isAtPath) return await snapshotOfView(this.openReadView(), yieldNow);
    const started = startSnapshot(file);
    file.hold();
    this.#snapshots.add(started);
    void started.ended.then(() => {
      this.#snapshots.delete(started);
      file.release();
      this.#reopenIfDue();
    });
    const opening = started.viewed.catch(() => undefined);
    this.#openingSnapshots.add(opening);
    void opening.then(() => this.#openingSnapshots.delete(opening));
    return started.snapshot;
  }

  async openFile(): Promise<StoreFile> {
    const release = await this.#holdWriter();
    try {
      if (this.failure !== undefined) throw this.failure;
      assert(!this.#isClosed, "file copy of a closed backend");
      return openStoreFile(this.#file.path, this.openReadView());
    } finally {
      release();
    }
  }

  /** Waits for batches in flight, and pauses the writer until the returned function is called. */
  async #holdWriter(): Promise<() => void> {
    while (this.#isWriterHeld) await this.#writerReleased;
    this.#isWriterHeld = true;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#writerReleased = promise;
    await this.#waiting.at(-1)?.settled.catch(() => undefined);
    return () => {
      this.#isWriterHeld = false;
      for (const { batch } of this.#unsent.splice(0)) this.#send(batch);
      resolve();
    };
  }

  /** Runs on the writer thread, between batches, when the file does not change. */
  async verify(lo: Buffer, bytesMax: number): Promise<VerifiedSlice> {
    if (this.#isClosed) throw new BackendFailed("the store is closed", "CLOSED");
    // Defragmentation would replace the file before it could be checked, so report no progress.
    if (this.#isDefragmenting || this.#reopening !== undefined) return { bytes: 0, next: lo };
    const { descriptor } = this.#file;
    const reply = await this.#channel.request({
      kind: "verify",
      descriptor,
      lo: lo.latin1Slice(),
      bytesMax,
    });
    if (reply.kind === "failed") throw backendError(reply.message, reply.code);
    const { bytes, next } = reply;
    return { bytes, next: next === undefined ? undefined : Buffer.from(next, "latin1") };
  }

  storedRows(table: Table): number {
    return (this.#database(table).getStats() as { entryCount: number }).entryCount;
  }

  sizeBytes(): { total: number; inUse: number; fixed: number } {
    const { total, inUse, fixed } = this.#size;
    return { total, inUse, fixed };
  }

  /**
   * Copies the rows into a new file and switches to it. Writes wait in memory meanwhile, so
   * the copy needs no catch-up. Reads use the old file until the switch.
   */
  async defragment(): Promise<void> {
    if (this.failure !== undefined) throw this.failure;
    assert(this.#draftSync === undefined, "defragmentation of a draft");
    if (this.#isDefragmenting) return;
    this.#isDefragmenting = true;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#defragmented = promise;
    const release = await this.#holdWriter();
    try {
      await Promise.all(this.#openingSnapshots);
      await this.#moveToCopy(storeFileOf(this.#directory, this.#sequence + 1));
    } finally {
      this.#isDefragmenting = false;
      resolve();
      release();
    }
  }

  async #moveToCopy(path: string): Promise<void> {
    const copied = await this.#channel.request({ kind: "copy", path });
    if (copied.kind === "failed") {
      throw backendError(
        `defragmentation failed: cannot copy the store: ${copied.message}`,
        copied.code,
      );
    }
    const opened = await this.#channel.request({ kind: "open", path });
    if (opened.kind === "failed") throw this.#notOpened(path, opened.message, opened.code);
    const old = this.#file;
    try {
      this.#file = new OpenFile(path, () => this.#size.total, this.#prefetch);
    } catch (error) {
      // Fatal: the writer has switched to the new file, so the old one would give stale reads.
      throw this.#notOpened(path, (error as Error).message, failureCode(error));
    }
    this.#sequence += 1;
    this.#size = opened.size;
    for (const name of [old.path, `${old.path}-lock`]) rmSync(name, { force: true });
    old.retire();
  }

  /**
   * LMDB keeps a buffer for each page of its largest transaction until every thread has closed the
   * file. After a large delete, that can be a quarter of the memory limit.
   */
  #reopenIfDue(): void {
    if (!this.#isReopenDue || this.#reopening !== undefined || !this.#canReopen) return;
    this.#reopening = this.#holdWriter().then(async (release) => {
      if (this.#canReopen) await this.#reopen();
      this.#reopening = undefined;
      release();
      this.#reopenIfDue();
    });
  }

  get #canReopen(): boolean {
    return !this.#isClosed && this.failure === undefined && this.#file.canReopen;
  }

  async #reopen(): Promise<void> {
    const file = this.#file;
    const { path } = file;
    const released = await this.#channel.request({ kind: "release" });
    if (released.kind === "failed") {
      this.#notOpened(path, released.message, released.code);
      return;
    }
    try {
      // A view may have been opened meanwhile. Its end starts the next attempt.
      this.#isReopenDue = !file.canReopen;
      if (!this.#isReopenDue) file.reopen();
    } catch (error) {
      this.#reopenFailure = this.#notOpened(path, errorText(error), failureCode(error));
      return;
    }
    const opened = await this.#channel.request({ kind: "open", path });
    if (opened.kind === "failed") {
      this.#notOpened(path, opened.message, opened.code);
      return;
    }
    this.#size = opened.size;
    file.committed();
  }

  #notOpened(path: string, reason: string, code: string): BackendFailed {
    const failure = backendError(`cannot open ${path}: ${reason}`, code);
    this.#fail(failure);
    return failure;
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    const last = this.failure === undefined ? this.commit() : Promise.resolve();
    this.#isClosed = true;
    try {
      await last;
      this.#draftSync?.begin();
      await this.#draftSync?.finished();
    } finally {
      await this.#draftSync?.settled();
      await this.#reopening;
      // LMDB must not be closed with open readers. Later reads on these views fail an assertion.
      for (const closeView of this.#closeViews) closeView();
      const snapshots = [...this.#snapshots];
      for (const snapshot of snapshots) snapshot.close();
      await Promise.all(snapshots.map((snapshot) => snapshot.ended));
      this.#channel.onExit = () => {};
      await this.#channel.close();
      await this.#file.close();
      unmarkUse(this.#directory, this.#mark);
    }
  }

  #database(table: Table): BinaryDatabase {
    return this.#file.environment.tables.get(table) as BinaryDatabase;
  }

  #send(batch: Batch): void {
    const { segments, forget, transfer } = this.#overlay.message(batch);
    const request = { kind: "batch", segments, forget } as const;
    this.#channel.send(request, (reply) => this.#settle(reply), transfer);
  }

  #settle(reply: SizeReply): void {
    if (reply.kind === "failed") {
      const message = `the store in ${this.#directory} could not be written: ${reply.message}`;
      this.#fail(backendError(message, reply.code));
      return;
    }
    const waiting = this.#waiting.shift();
    assert(waiting !== undefined, "a writer reply must belong to a pending batch");
    this.#size = reply.size;
    // Reads must see the committed batch in LMDB before its in-memory copy is dropped.
    this.#file.committed();
    this.#draftSync?.begin();
    this.durable = waiting.batch.applied;
    if (waiting.batch.bytes > this.#oversizedBytes) this.#isReopenDue = true;
    this.#overlay.dropOldest();
    waiting.resolve();
    this.#reopenIfDue();
  }

  #fail(failure: BackendFailed): void {
    if (this.failure !== undefined) return;
    this.failure = failure;
    this.#unsent.length = 0;
    for (const waiting of this.#waiting.splice(0)) waiting.reject(failure);
  }
}

function failureCode(error: unknown): string {
  const { code } = error as { code?: unknown };
  return typeof code === "string" ? code : "UNKNOWN";
}

/** Returns the current store file's number, and removes leftovers of a defragmentation. */
function newestFile(directory: string): number {
  const names = readdirSync(directory);
  const newest = newestSequence(names) ?? 1;
  for (const name of names) {
    const sequence = newestSequence([name.replace(/(\.tmp)?(-lock)?$/, "")]);
    if (sequence === undefined) continue;
    const isCurrent = sequence === newest;
    if (!isCurrent || name.includes(".tmp")) rmSync(join(directory, name), { force: true });
  }
  return newest;
}

/** Classifies a read error. Unexpected LMDB errors count as corruption. */
function namedError(table: Table, error: unknown, file: string): unknown {
  if (error instanceof CorruptRecord) return error.inFile(file);
  if (error instanceof DamagedTable) return error;
  if (error instanceof Error && error.message.includes("MDB_READERS_FULL")) {
    return new BackendFailed(
      "too many concurrent readers of the store; retry when a snapshot or hash has finished",
      "READERS_FULL",
      error,
    );
  }
  if (error instanceof AssertionError) return error;
  return new DamagedTable(table, errorText(error), error);
}

function bigEndian(value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeUInt32BE(Math.floor(value / 0x1_0000_0000), 0);
  bytes.writeUInt32BE(value >>> 0, 4);
  return bytes;
}
