/**
 * Read-only access to a store. There is no writer and no cleanup of leftover files, and any
 * write fails an assertion. Nothing else may write to the store meanwhile.
 */
import { closeSync, openSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { getSystemErrorName } from "node:util";
import { assert, errorText } from "#base";
import { verifyEnvironment } from "./commit-record.ts";
import { closeStoreEnvironment, decompressorOf, openStoreEnvironment } from "./dictionaries.ts";
import {
  backendError,
  BackendFailed,
  CorruptRecord,
  DamagedTable,
  unlessUnreadable,
} from "./errors.ts";
import {
  type BinaryDatabase,
  type Environment,
  environmentSize,
  keyTableRoot,
} from "./lmdb-env.ts";
import { readApplied, readRecord, recordSize, rowsOf } from "./lmdb-rows.ts";
import { mergeRows } from "./merge.ts";
import { type PackJob, packedPass, RowPacker } from "./packed-rows.ts";
import { checkFile, type PageCheck } from "./page-check.ts";
import type {
  AppliedPoint,
  Backend,
  Compression,
  PackedRows,
  ReadView,
  Row,
  Table,
  VerifiedSlice,
} from "./types.ts";
import { verifyByScan } from "./verify.ts";

const FILE_NAME = /^data-(\d{6})\.mdb$/;

/**
 * Returns the highest store file number among `names`, or undefined if there is none. That file is
 * the store: a defragmented copy gets its higher number only once it is complete.
 */
export function newestSequence(names: readonly string[]): number | undefined {
  let newest: number | undefined;
  for (const name of names) {
    const match = FILE_NAME.exec(name);
    if (match !== null) newest = Math.max(newest ?? 0, Number(match[1]));
  }
  return newest;
}

/** The path of a store's file in its directory. */
export function storeFileOf(directory: string, sequence: number): string {
  return join(directory, `data-${String(sequence).padStart(6, "0")}.mdb`);
}

/**
 * Opens the existing store in `directory`. Rejects with BackendFailed if it cannot be opened, and
 * with CorruptRecord or DamagedTable if its rows are corrupt. A caller that will not read table
 * `key` may pass the quicker "structure" check.
 */
export async function openStoreReadOnly(
  directory: string,
  check: PageCheck = "whole",
): Promise<Backend> {
  const sequence = newestSequence(readdirSync(directory));
  if (sequence === undefined) throw new BackendFailed(`no store in ${directory}`, "ENOENT");
  return await openStoreFileReadOnly(storeFileOf(directory, sequence), check);
}

/** Like `openStoreReadOnly`, for a store's file under any name. It may create `<path>-lock`. */
export async function openStoreFileReadOnly(path: string, check: PageCheck): Promise<Backend> {
  let environment: Environment;
  try {
    checkFile(path, check);
    environment = openStoreEnvironment(path, "read");
  } catch (error) {
    const { message } = error as Error;
    throw backendError(`cannot open ${path}: ${message}`, systemCode(error) ?? "DAMAGED");
  }
  try {
    verifyEnvironment(environment);
    return new ReadOnlyBackend(path, environment);
  } catch (error) {
    await closeStoreEnvironment(environment);
    throw error;
  }
}

/** Returns the code of an operating system error, which does not imply corruption. */
function systemCode(error: unknown): string | undefined {
  const { code } = error as { code?: unknown };
  if (typeof code === "string") return code;
  // LMDB's own error codes are negative.
  return typeof code === "number" && code > 0 ? getSystemErrorName(-code) : undefined;
}

class ReadOnlyBackend implements Backend {
  readonly applied: AppliedPoint;
  readonly durable: AppliedPoint;
  readonly pendingOperations = 0;
  readonly pendingBytes = 0;
  readonly overlayBytes = 0;
  readonly failure = undefined;
  readonly compression: Compression;
  readonly isCold = false;
  readonly #path: string;
  readonly #environment: Environment;

  constructor(path: string, environment: Environment) {
    this.#path = path;
    this.#environment = environment;
    this.compression = decompressorOf(environment) === undefined ? "none" : "inactive";
    this.applied = readApplied((table, key) => this.get(table, key));
    this.durable = this.applied;
  }

  get(table: Table, key: Buffer): Buffer | undefined {
    return this.#read(table, (database) => readRecord(database, table, key));
  }

  prefetch(): undefined {}

  prefetchScan(): undefined {}

  sizeOf(table: Table, key: Buffer): number | undefined {
    return this.#read(table, (database) => recordSize(database, key));
  }

  scan(
    table: Table,
    lo: Buffer,
    hi: Buffer | undefined,
    limit: number,
    bytesMax = Number.POSITIVE_INFINITY,
  ): Row[] {
    return this.#read(table, (database) => {
      const { next, close } = rowsOf(database, table, lo, hi);
      try {
        return mergeRows(next, [], hi, { limit, bytesMax });
      } finally {
        close();
      }
    });
  }

  async verify(lo: Buffer, bytesMax: number): Promise<VerifiedSlice> {
    return verifyByScan(this, lo, bytesMax);
  }

  storedRows(table: Table): number {
    return this.#read(
      table,
      (database) => (database.getStats() as { entryCount: number }).entryCount,
    );
  }

  sizeBytes(): { total: number; inUse: number } {
    return environmentSize(this.#environment);
  }

  put(): number {
    return refuse();
  }

  delete(): void {
    refuse();
  }

  setApplied(): void {
    refuse();
  }

  commit(): Promise<void> {
    return Promise.resolve();
  }

  abandon(): void {}

  openReadView(): ReadView {
    return {
      applied: this.applied,
      get: (table, key) => this.get(table, key),
      scan: (table, lo, hi, limit, bytesMax) => this.scan(table, lo, hi, limit, bytesMax),
      packedRecords: (lo, hi) => this.#packedRecords(lo, hi),
      close: () => {},
    };
  }

  async *#packedRecords(lo: Buffer, hi: Buffer): AsyncGenerator<PackedRows, void, void> {
    const root = this.#read("key", () => keyTableRoot(this.#environment));
    const descriptor = openSync(this.#path, "r");
    try {
      const packer = new RowPacker(descriptor, decompressorOf(this.#environment));
      const pack = (job: PackJob) => Promise.resolve(unlessUnreadable(() => packer.pack(job)));
      yield* packedPass(pack, { pass: 0, root, lo, hi });
    } finally {
      closeSync(descriptor);
    }
  }

  defragment(): Promise<void> {
    return refuse();
  }

  async close(): Promise<void> {
    await closeStoreEnvironment(this.#environment);
  }

  #read<T>(table: Table, read: (database: BinaryDatabase) => T): T {
    try {
      return read(this.#environment.tables.get(table) as BinaryDatabase);
    } catch (error) {
      if (error instanceof CorruptRecord) throw error.inFile(this.#path);
      if (error instanceof DamagedTable) throw error;
      throw new DamagedTable(table, errorText(error), error);
    }
  }
}

function refuse(): never {
  assert(false, "write to a read-only store");
}
