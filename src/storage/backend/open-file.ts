/**
 * A store file that the main thread reads. After the file is replaced, it stays open until its last
 * reader has finished.
 */
import { closeSync, fstatSync, openSync, read, statSync } from "node:fs";
import { promisify } from "node:util";
import type { LogFields } from "#io";
import { ThreadMonitor } from "#thread";
import { closeGradually } from "./close-gradually.ts";
import { closeStoreEnvironment, decompressorOf, openStoreEnvironment } from "./dictionaries.ts";
import { environmentSize } from "./lmdb-env.ts";
import type { BinaryDatabase, Environment, EnvironmentSize, OpenMode } from "./lmdb-env.ts";
import { readHead } from "./page-file.ts";
import { readRecord, recordSize } from "./lmdb-rows.ts";
import { Prefetcher } from "./prefetcher.ts";
import type { PrefetchSettings, Table } from "./types.ts";

const CACHED_CHUNK_BYTES = 512 * 1024;

function emitWarning(message: string, fields?: LogFields): void {
  process.emitWarning(`${message}: ${JSON.stringify(fields)}`);
}

export class OpenFile {
  readonly path: string;
  environment: Environment;
  size: EnvironmentSize;
  /**
   * A descriptor of the file. If the file is deleted, this keeps its blocks allocated until
   * `closeGradually` frees them.
   */
  readonly descriptor: number;
  readonly prefetcher: Prefetcher;
  /** Whether the file may hold compressed rows (format 2). */
  readonly isCompressed: boolean;
  readonly #mode: OpenMode;
  /** The number of open read views, including the views of snapshot threads. */
  #readers = 0;
  #isRetired = false;

  constructor(path: string, mode: OpenMode, prefetch: PrefetchSettings) {
    this.path = path;
    this.#mode = mode;
    const descriptor = (this.descriptor = openSync(path, "r+"));
    try {
      this.environment = openStoreEnvironment(path, mode);
    } catch (error) {
      closeSync(descriptor);
      throw error;
    }
    this.size = environmentSize(this.environment);
    this.isCompressed = decompressorOf(this.environment) !== undefined;
    this.prefetcher = new Prefetcher({
      descriptor,
      pageBytes: readHead(descriptor).pageBytes,
      isCompressed: this.isCompressed,
      fileBytes: () => this.size.total,
      budgetBytes: prefetch.prefetchBytes,
      threads: prefetch.threads ?? new ThreadMonitor({ warn: emitWarning }),
    });
  }

  /** Like `Backend.get`, but reads only committed data. */
  get(table: Table, key: Buffer, isBorrowed: boolean): Buffer | undefined {
    const database = this.environment.tables.get(table) as BinaryDatabase;
    if (table !== "key") return readRecord(database, table, key, undefined, isBorrowed);
    const prefetched = this.prefetcher.record(key, isBorrowed);
    if (prefetched !== undefined) return prefetched;
    const startMs = this.prefetcher.beginDirectRead();
    const value = readRecord(database, table, key, undefined, isBorrowed);
    this.prefetcher.endDirectRead(startMs);
    return value;
  }

  sizeOf(table: Table, key: Buffer): number | undefined {
    const database = this.environment.tables.get(table) as BinaryDatabase;
    if (table !== "key") return recordSize(database, key);
    const prefetched = this.prefetcher.sizeOf(key);
    if (prefetched !== undefined) return prefetched;
    const startMs = this.prefetcher.beginDirectRead();
    const size = recordSize(database, key);
    this.prefetcher.endDirectRead(startMs);
    return size;
  }

  /** Loads a small file into the page cache, so that main-thread reads do not wait for the disk. */
  async cache(): Promise<void> {
    const into = Buffer.allocUnsafeSlow(CACHED_CHUNK_BYTES);
    for (let at = 0; at < this.size.total; at += into.length) {
      await promisify(read)(this.descriptor, into, 0, into.length, at);
    }
  }

  /** Makes the last commit visible to reads. */
  committed(): void {
    this.environment.root.resetReadTxn();
    this.size = environmentSize(this.environment);
    this.prefetcher.committed();
  }

  /** Whether the file can be closed and reopened: no view reads it, and it is still at its path. */
  get canReopen(): boolean {
    return this.#readers === 0 && this.isAtPath;
  }

  /** False once the file has been deleted, moved or replaced. */
  get isAtPath(): boolean {
    const opened = fstatSync(this.descriptor);
    try {
      const named = statSync(this.path);
      return named.ino === opened.ino && named.dev === opened.dev;
    } catch {
      // The path cannot be examined. Whatever the reason, the open descriptor still works.
      return false;
    }
  }

  /**
   * Closes and reopens the LMDB environment. No read can happen in between, because LMDB closes
   * synchronously when no transaction is running.
   */
  reopen(): void {
    void closeStoreEnvironment(this.environment);
    this.environment = openStoreEnvironment(this.path, this.#mode);
  }

  hold(): void {
    this.#readers += 1;
  }

  release(): void {
    this.#readers -= 1;
    if (this.#isRetired && this.#readers === 0) void this.close();
  }

  retire(): void {
    this.#isRetired = true;
    if (this.#readers === 0) void this.close();
  }

  async close(): Promise<void> {
    await Promise.all([this.prefetcher.close(), closeStoreEnvironment(this.environment)]);
    // Freeing the file is slow, so do not wait. On failure, its space is just freed all at once.
    void closeGradually(this.descriptor).catch(() => undefined);
  }
}
