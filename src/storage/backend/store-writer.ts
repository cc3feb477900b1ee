/**
 * Serializes all work that writes a store's file or needs it to stay unchanged. Except when opening
 * a small file, the main thread never waits for the disk.
 */
import { existsSync, fdatasync, rmSync, statSync } from "node:fs";
import { open, rename, rm, statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { assert, BackgroundSync, closing, errorText } from "#base";
import { SupervisedThread } from "#thread";
import { diskSpaceOf, DiskTooFull } from "#io";
import { isHostRoot } from "#native";
import { commitRecordOperation } from "./commit-record.ts";
import {
  backendError,
  type BackendFailed,
  corruptionOf,
  CorruptRecord,
  errorCodeName,
} from "./errors.ts";
import { writeTransaction } from "./lmdb-transaction.ts";
import { requireMapSpace } from "./map-space.ts";
import { OpenFile } from "./open-file.ts";
import { type Preparation, prepareStore } from "./prepare-store.ts";
import type { StoreMethods } from "./backend-thread.ts";
import type { PrefetchSettings, VerifiedSlice } from "./types.ts";
import { verifyFile } from "./verify.ts";

export interface StoreWriterOptions extends Preparation {
  readonly prefetch: PrefetchSettings;
}

type Activity = "committing" | "verifying" | "holding" | "defragmenting" | "reopening" | "closing";

/** A file up to this size is checked on the main thread, which is faster than starting a worker. */
const SMALL_BYTES = 8 * 1024 * 1024;
/**
 * The largest slice to verify on the main thread. It takes a few milliseconds, even with tiny rows.
 */
const SMALL_SLICE_BYTES = 64 * 1024;
/**
 * How many of a write batch's buffers are compressed at a time. This is enough for an ordinary
 * batch, and limits the memory used for a very large one.
 */
const COMPRESSED_PARTS = 10;
/** The space that a defragmentation needs beyond the copy, as rewrite-store.ts checks it. */
const COPY_SPARE_BYTES = 12 * 1024 * 1024;
/** With less than this free, a disk counts as full. */
const FULL_BYTES = 1024 * 1024;
/**
 * Codes that may hide a full disk. LMDB reports EIO for a short write, and MDB_BAD_TXN when more
 * writes followed the one that failed.
 */
const MAY_BE_FULL: ReadonlySet<string> = new Set(["EIO", "LMDB -30782"]);

export async function openStoreWriter(options: StoreWriterOptions): Promise<StoreWriter> {
  const { prefetch: _, ...preparation } = options;
  try {
    const isNew = options.mode === "write" && !existsSync(options.path);
    await (isNew ? create(preparation) : prepare(preparation));
    // The file may have just been created or renamed, here or by a process that was killed. Sync
    // its directory, or a power loss could take the file away with all later writes.
    await syncPath(dirname(options.path));
    return new StoreWriter(options);
  } catch (error) {
    throw await failureOf(`cannot open ${options.path}`, error, options.path);
  }
}

export class StoreWriter {
  file: OpenFile;
  /** The error that stopped the writer. Once it is set, nothing is written again. */
  failure: BackendFailed | undefined;
  /** Set if the failure left no file to read from. */
  isUnreadable = false;
  readonly #options: StoreWriterOptions;
  readonly #draftSync: BackgroundSync | undefined;
  #activity: Activity | undefined;
  /** Settles when the last queued activity has ended. Never rejects. */
  #queue: Promise<unknown> = Promise.resolve();
  /** The worker thread. It runs only while a large file is verified or records are compressed. */
  #thread: SupervisedThread<StoreMethods> | undefined;
  /** Resolves when the last defragmentation thread has exited. A hung one may still write. */
  #copierExited: Promise<void> | undefined;
  #isReopenDue = false;

  constructor(options: StoreWriterOptions) {
    this.#options = options;
    this.file = new OpenFile(options.path, options.mode, options.prefetch);
    const sync = (): Promise<void> => promisify(fdatasync)(this.file.descriptor);
    this.#draftSync = options.mode === "draft" ? new BackgroundSync(sync) : undefined;
  }

  get compresses(): boolean {
    return this.file.isCompressed && this.#options.compresses !== false;
  }

  /** Writes the operations in one transaction. `onDurable` is called as soon as reads see them. */
  commit(parts: readonly Buffer[], isOversized: boolean, onDurable: () => void): Promise<void> {
    return this.#inTurn("committing", async () => {
      const { environment, descriptor, path } = this.file;
      try {
        // Start the compression thread first. It loads its code through the thread pool, which the
        // transaction may occupy.
        if (this.compresses && this.#thread === undefined) await this.#compress(Buffer.alloc(0));
        const bytes = parts.reduce((sum, { length }) => sum + length, 0);
        requireMapSpace(environment, descriptor, bytes);
        const operations = this.compresses ? this.#compressed(parts) : [parts];
        await writeTransaction(environment, operations, () => commitRecordOperation(environment));
        this.file.committed();
      } catch (error) {
        throw await this.#fail(`the store in ${dirname(path)} could not be written`, error);
      }
      this.#draftSync?.begin();
      onDurable();
      this.#isReopenDue ||= isOversized;
      this.reopenIfDue();
    });
  }

  async *#compressed(parts: readonly Buffer[]): AsyncGenerator<Buffer[]> {
    for (let at = 0; at < parts.length; at += COMPRESSED_PARTS) {
      const some = parts.slice(at, at + COMPRESSED_PARTS);
      yield await Promise.all(some.map((part) => this.#compress(part)));
    }
  }

  async #compress(part: Buffer): Promise<Buffer> {
    const request = { descriptor: this.file.descriptor, operations: new Uint8Array(part) };
    const moved = [request.operations.buffer];
    const result = await (this.#thread ??= newThread()).call("compress", request, { moved });
    return Buffer.from(result.buffer, result.byteOffset, result.length);
  }

  verify(lo: Buffer, bytesMax: number): Promise<VerifiedSlice> {
    return this.#inTurn("verifying", async () => {
      const { descriptor, isCompressed, path, size } = this.file;
      try {
        if (size.total <= SMALL_BYTES && !isCompressed) {
          if (lo.length === 0) await this.file.cache();
          return verifyFile(descriptor, lo, Math.min(bytesMax, SMALL_SLICE_BYTES));
        }
        const request = { descriptor, isCompressed, lo: lo.latin1Slice(), bytesMax };
        const { bytes, next } = await (this.#thread ??= newThread()).call("verify", request);
        if (next === undefined && !this.compresses) void this.#endThread();
        return { bytes, next: next === undefined ? undefined : Buffer.from(next, "latin1") };
      } catch (error) {
        void this.#endThread();
        const code = codeOf(error, path);
        const named = corruptionOf(error, path);
        const text =
          named instanceof CorruptRecord ? named.message : `${path}: ${errorText(error)}`;
        // Treat an unreadable page as corruption: its data is lost either way.
        throw backendError(text, code === "EIO" ? "DAMAGED" : code);
      }
    });
  }

  /** Calls `use` between two commits. */
  hold<T>(use: () => T): Promise<T> {
    return this.#inTurn("holding", use);
  }

  /**
   * Copies the rows into a new file at `target`, and switches to it once `isReady` has resolved.
   * Commits wait meanwhile, so the copy needs no catch-up. Reads use the old file until the switch.
   */
  defragment(target: string, isReady: Promise<unknown>): Promise<void> {
    assert(this.#draftSync === undefined, "defragmentation of a draft");
    return this.#inTurn("defragmenting", async () => {
      const old = this.file;
      const draft = `${target}.tmp`;
      await Promise.all([isReady, this.#endThread(), this.#copierExited]);
      const copier = newThread();
      try {
        if (!old.isAtPath) throw new Error(`${old.path} was moved or replaced`);
        await rm(draft, { force: true });
        const copy = { sourcePath: old.path, targetPath: draft, compresses: this.compresses };
        await copier.call("rewrite", copy);
        await syncPath(draft);
        await rename(draft, target);
      } catch (error) {
        const what = "defragmentation failed: cannot copy the store";
        const failure = await failureOf(what, error, draft);
        await rm(draft, { force: true });
        if (failure.code !== "ENOSPC") throw failure;
        const { freeBytes } = diskSpaceOf(await statfs(dirname(draft)), isHostRoot());
        const tooFull = new DiskTooFull(
          dirname(draft),
          old.size.inUse + COPY_SPARE_BYTES,
          freeBytes,
        );
        throw backendError(`${what}: ${tooFull.message}`, "ENOSPC");
      } finally {
        this.#copierExited = copier.close();
      }
      try {
        await syncPath(dirname(target));
        const { compresses, prefetch } = this.#options;
        await prepare({ path: target, mode: "write", check: undefined, compresses });
        this.file = new OpenFile(target, "write", prefetch);
      } catch (error) {
        // Stop all writes. The copy is already in place and would be opened after a restart, so any
        // further writes to the old file would be lost.
        throw await this.#fail(`cannot open ${target}`, error);
      }
      for (const name of [old.path, `${old.path}-lock`]) rmSync(name, { force: true });
      old.retire();
    });
  }

  /**
   * Reopens the file after an oversized transaction, to free memory. LMDB keeps a buffer for each
   * page of its largest transaction until every thread has closed the file. After a large delete,
   * that can be a quarter of the memory limit. Open readers prevent the reopening, so call this
   * again when one releases the file.
   */
  reopenIfDue(): void {
    if (!this.#isReopenDue) return;
    const reopened = this.#inTurn("reopening", () => {
      if (!this.#isReopenDue || !this.file.canReopen) return;
      this.#isReopenDue = false;
      try {
        this.file.reopen();
      } catch (error) {
        this.isUnreadable = true;
        const { path } = this.file;
        const message = `cannot open ${path}: ${errorText(error)}`;
        this.failure = backendError(message, codeOf(error, path));
      }
    });
    // The reopening rejects only with an earlier failure, which the next commit reports.
    reopened.catch(() => undefined);
  }

  /**
   * Closes the store, calling `closeReaders` after the last write. Rejects if the store is a draft
   * (written without syncs) and cannot be made durable.
   */
  async close(closeReaders: () => Promise<void>): Promise<void> {
    await this.#inTurn("closing", async () => {
      this.#isReopenDue = false;
      try {
        if (this.failure !== undefined) return;
        this.#draftSync?.begin();
        await this.#draftSync?.finished();
      } finally {
        await this.#draftSync?.settled();
        await Promise.all([closeReaders(), this.#endThread()]);
        await this.file.close();
      }
    });
  }

  #inTurn<T>(activity: Activity, work: () => T | Promise<T>): Promise<T> {
    const done = this.#queue.then(async () => {
      assert(this.#activity === undefined, `the store is still ${this.#activity}`);
      if (this.failure !== undefined && activity !== "closing") throw this.failure;
      this.#activity = activity;
      try {
        return await work();
      } finally {
        if (activity !== "closing") this.#activity = undefined;
      }
    });
    this.#queue = done.catch(() => undefined);
    return done;
  }

  async #endThread(): Promise<void> {
    const thread = this.#thread;
    this.#thread = undefined;
    await thread?.close();
  }

  async #fail(what: string, error: unknown): Promise<BackendFailed> {
    return (this.failure = await failureOf(what, error, this.file.path));
  }
}

function newThread(): SupervisedThread<StoreMethods> {
  const entry = ["backend-thread", import.meta.url] as const;
  return new SupervisedThread({
    feature: "store",
    entry,
    heapMb: 64,
    cleansUp: true,
    holdsLocks: true,
  });
}

/**
 * Runs `prepareStore`: on the main thread for a small file at startup, and otherwise on a worker.
 * If `check` is undefined, the file is replacing the store of a running member, whose event loop
 * must not block on a sync even if the file is small.
 */
async function prepare(preparation: Preparation): Promise<void> {
  const bytes = statSync(preparation.path, { throwIfNoEntry: false })?.size ?? 0;
  if (bytes <= SMALL_BYTES && preparation.check !== undefined) return prepareStore(preparation);
  const thread = newThread();
  await thread.call("prepare", preparation).finally(() => void thread.close());
}

/**
 * Creates a store file under a temporary name. A power loss could otherwise leave a file without a
 * header, which would keep a new member from starting.
 */
async function create(preparation: Preparation): Promise<void> {
  const draft = `${preparation.path}.tmp`;
  await prepare({ ...preparation, path: draft });
  await syncPath(draft);
  await rm(`${draft}-lock`, { force: true });
  await rename(draft, preparation.path);
}

export async function syncPath(path: string): Promise<void> {
  await closing(open(path, "r"), (file) => file.sync());
}

function codeOf(error: unknown, path: string): string {
  if (corruptionOf(error, path) !== undefined) return "DAMAGED";
  return errorCodeName((error as { readonly code?: unknown }).code);
}

async function failureOf(what: string, error: unknown, path: string): Promise<BackendFailed> {
  const directory = dirname(path);
  const code = codeOf(error, path);
  if (code !== "ENOSPC" && !(MAY_BE_FULL.has(code) && (await isFull(directory)))) {
    return backendError(`${what}: ${errorText(error)}`, code);
  }
  return backendError(`${what}: no space left on device (${directory})`, "ENOSPC");
}

/** Whether the disk is full. Returns false if statfs fails, which indicates a different problem. */
function isFull(directory: string): Promise<boolean> {
  return statfs(directory).then(
    (found) => diskSpaceOf(found).freeBytes < FULL_BYTES,
    () => false,
  );
}
