/**
 * Defragments a store: verifies all its rows and writes them into a new file. Records are
 * decompressed, and compressed again with new dictionaries if compression is on.
 *
 * LMDB's built-in copy is slower: it writes each large value separately with O_DIRECT, and leaves
 * the new file uncached.
 */
import { closeSync, fdatasync, openSync, rmSync, statfsSync } from "node:fs";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { BackgroundSync } from "#base";
import { noteProgress } from "#thread";
import { diskSpaceOf } from "#io";
import { isHostRoot } from "#native";
import { hasCommitRecord, verifyEnvironment, writeCommitRecord } from "./commit-record.ts";
import { isCompressed, isDictionaryKey } from "./compressed-record.ts";
import type { Compressor } from "./compressor.ts";
import {
  closeStoreEnvironment,
  decompressorOf,
  openCompressor,
  openStoreEnvironment,
} from "./dictionaries.ts";
import { BackendFailed } from "./errors.ts";
import {
  type BinaryDatabase,
  type Environment,
  keyTableRoot,
  openEnvironment,
} from "./lmdb-env.ts";
import { checkHeader } from "./page-file.ts";
import { rowsOf } from "./lmdb-rows.ts";
import { requireMapSpace } from "./map-space.ts";
import { PageScan } from "./page-scan.ts";
import { bytesOf, checkRecord, withChecksum } from "./record-checksum.ts";
import { type Row, type Table, TABLE_NAMES } from "./types.ts";

/**
 * Bytes copied per transaction. Each transaction is synced while the next is written, because one
 * large sync would stall the WAL's writes.
 */
const TRANSACTION_BYTES = 8 * 1024 * 1024;
/** The copy fails if it would leave less free space than this, because the WAL may need it. */
const FREE_BYTES_MIN = 4 * 1024 * 1024;
const APPEND = { append: true };
const NOTHING = Buffer.alloc(0);

export interface RewriteOptions {
  readonly sourcePath: string;
  /** The path of the new file, which must not exist. The caller removes it after a failure. */
  readonly targetPath: string;
  readonly compresses: boolean;
}

interface Copy {
  readonly target: Environment;
  readonly targetPath: string;
  readonly descriptor: number;
  readonly sync: BackgroundSync;
}

/**
 * Copies the store's rows into a new file. Nothing may write to the source meanwhile. The caller
 * must sync the copy, because its last pages are not yet durable.
 */
export async function rewriteStore(options: RewriteOptions): Promise<void> {
  const { sourcePath, targetPath, compresses } = options;
  const descriptors = [openSync(sourcePath, "r")];
  let opened: Environment | undefined;
  let target: Environment | undefined;
  let compressor: Compressor | undefined;
  let sync: BackgroundSync | undefined;
  try {
    requireSpace(targetPath, 0);
    const source = (opened = openStoreEnvironment(sourcePath, "read"));
    const copy = (target = openEnvironment(targetPath, "draft", checkHeader(sourcePath)));
    descriptors.push(openSync(targetPath, "r+"));
    const [from, to] = descriptors as [number, number];
    sync = new BackgroundSync(() => promisify(fdatasync)(to));
    if (compresses) compressor = copy.root.transactionSync(() => openCompressor(copy));
    for (const table of TABLE_NAMES) {
      const rows = table === "key" ? recordsIn(source, from, compressor) : rowsIn(source, table);
      await writeTable(table, rows, { target, targetPath, descriptor: to, sync });
    }
    if (!hasCommitRecord(source)) copy.root.transactionSync(() => writeCommitRecord(copy));
    // Check for missing rows, using the row counts in the commit record copied from the source.
    copy.root.resetReadTxn();
    verifyEnvironment(target);
    await sync.finished();
  } finally {
    await sync?.settled();
    compressor?.close();
    for (const descriptor of descriptors) closeSync(descriptor);
    if (opened !== undefined) await closeStoreEnvironment(opened);
    if (target !== undefined) await closeStoreEnvironment(target);
    rmSync(`${targetPath}-lock`, { force: true });
  }
}

/** Rows in their stored form. Each row is valid until the next is yielded. */
type StoredRows = Generator<Row, undefined, void>;

function* recordsIn(source: Environment, descriptor: number, compressor?: Compressor): StoredRows {
  const decompressor = decompressorOf(source);
  const transaction = source.root.useReadTransaction();
  try {
    const scan = new PageScan({ descriptor, root: keyTableRoot(source, transaction) });
    while (scan.next()) {
      const { key } = scan;
      const stored = scan.stored();
      let value = bytesOf(stored);
      if (decompressor !== undefined && isCompressed(stored)) {
        value = decompressor.uncompressedRow(key, value);
      } else checkRecord("key", key, stored);
      yield { key, value: compressor?.compress(value) ?? value };
    }
  } finally {
    transaction.done();
  }
}

function* rowsIn(source: Environment, table: Table): StoredRows {
  const transaction = source.root.useReadTransaction();
  const database = source.tables.get(table) as BinaryDatabase;
  const { next, close } = rowsOf(database, table, NOTHING, undefined, { transaction });
  try {
    for (let row = next(); row !== undefined; row = next()) {
      const { key, value } = row;
      if (table !== "local" || !isDictionaryKey(key))
        yield { key, value: withChecksum(key, value) };
    }
  } finally {
    close();
    transaction.done();
  }
}

async function writeTable(table: Table, rows: StoredRows, copy: Copy): Promise<void> {
  const { target, targetPath, descriptor, sync } = copy;
  const into = target.tables.get(table) as BinaryDatabase;
  // Do not use LMDB's append mode for `local`, which already holds the new dictionaries.
  const options = table === "local" ? {} : APPEND;
  // Fetch rows only inside a write transaction, because compressing a row may write a dictionary.
  const writeSome = (): boolean => {
    requireMapSpace(target, descriptor, TRANSACTION_BYTES);
    let bytes = 0;
    while (bytes < TRANSACTION_BYTES) {
      const row = rows.next().value;
      if (row === undefined) break;
      noteProgress();
      into.putSync(row.key, row.value, options);
      bytes += row.key.length + row.value.length;
    }
    requireSpace(targetPath, bytes);
    return bytes >= TRANSACTION_BYTES;
  };
  try {
    while (target.root.transactionSync(writeSome)) {
      await sync.finished();
      sync.begin();
    }
  } finally {
    rows.return(undefined);
  }
}

/** Throws if the disk lacks space for the rows, whose overflow pages can take twice their size. */
function requireSpace(path: string, rowBytes: number): void {
  const { freeBytes } = diskSpaceOf(statfsSync(dirname(path)), isHostRoot());
  if (freeBytes >= 2 * rowBytes + FREE_BYTES_MIN) return;
  throw new BackendFailed("the disk has no space for the copy", "ENOSPC");
}
