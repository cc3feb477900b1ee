/**
 * Defragments a store of format 2: writes all its rows into a new file. Records are
 * compressed with new dictionaries or not at all, whatever they were before.
 */
import { closeSync, openSync, rmSync, statfsSync } from "node:fs";
import { dirname } from "node:path";
import { hasCommitRecord, verifyEnvironment, writeCommitRecord } from "./commit-record.ts";
import { isDictionaryKey } from "./compressed-record.ts";
import type { Compressor } from "./compressor.ts";
import { closeStoreEnvironment, openCompressor } from "./dictionaries.ts";
import { BackendFailed } from "./errors.ts";
import { type BinaryDatabase, type Environment, openEnvironment } from "./lmdb-env.ts";
import { rowsOf } from "./lmdb-rows.ts";
import { TABLE_NAMES } from "./overlay.ts";
import { ReadAhead } from "./read-ahead.ts";
import { withChecksum } from "./record-checksum.ts";
import type { Table } from "./types.ts";

/** Each transaction is synced. One large sync would stall WAL writes on the same disk. */
const TRANSACTION_BYTES = 16 * 1024 * 1024;
/** The copy gives up with this much free space left, which the WAL may need. */
const FREE_BYTES_MIN = 4 * 1024 * 1024;
const APPEND = { append: true };
const NOTHING = Buffer.alloc(0);

export interface RewriteOptions {
  readonly source: Environment;
  readonly sourcePath: string;
  /** Must not exist. The caller removes it after a failure. */
  readonly targetPath: string;
  readonly compresses: boolean;
}

/** The source must not be written meanwhile. Resolves when the copy is complete and synced. */
export async function rewriteStore(options: RewriteOptions): Promise<void> {
  const { source, sourcePath, targetPath, compresses } = options;
  const descriptor = openSync(sourcePath, "r");
  let target: Environment | undefined;
  let compressor: Compressor | undefined;
  try {
    const opened = (target = openEnvironment(targetPath));
    if (compresses) compressor = opened.root.transactionSync(() => openCompressor(opened));
    const copy = { source, target, targetPath, compressor, ahead: new ReadAhead(descriptor) };
    for (const table of TABLE_NAMES) copyTable(table, copy);
    if (!hasCommitRecord(source)) opened.root.transactionSync(() => writeCommitRecord(opened));
    // The source's commit record was copied too, so this finds any row that was not.
    opened.root.resetReadTxn();
    verifyEnvironment(target);
  } finally {
    compressor?.close();
    closeSync(descriptor);
    if (target !== undefined) await closeStoreEnvironment(target);
    rmSync(`${targetPath}-lock`, { force: true });
  }
}

interface Copy {
  readonly source: Environment;
  readonly target: Environment;
  readonly targetPath: string;
  readonly compressor: Compressor | undefined;
  readonly ahead: ReadAhead;
}

function copyTable(table: Table, { source, target, targetPath, compressor, ahead }: Copy): void {
  const into = target.tables.get(table) as BinaryDatabase;
  const transaction = source.root.useReadTransaction();
  const from = source.tables.get(table) as BinaryDatabase;
  const { next, close } = rowsOf(from, table, NOTHING, undefined, { transaction });
  try {
    let row = next();
    while (row !== undefined) {
      target.root.transactionSync(() => {
        let bytes = 0;
        for (; row !== undefined && bytes < TRANSACTION_BYTES; row = next()) {
          const { key, value } = row;
          let stored = withChecksum(key, value);
          if (table === "local") {
            if (!isDictionaryKey(key)) into.putSync(key, stored);
            continue;
          }
          if (table === "key") {
            ahead.passed(key);
            stored = compressor?.compress(stored) ?? stored;
          }
          into.putSync(key, stored, APPEND);
          bytes += key.length + stored.length;
        }
        requireSpace(targetPath, bytes);
      });
    }
  } finally {
    close();
    transaction.done();
  }
}

/** Overflow pages can take twice the size of their rows. */
function requireSpace(path: string, rowBytes: number): void {
  const { bavail, bsize } = statfsSync(dirname(path));
  if (bavail * bsize >= 2 * rowBytes + FREE_BYTES_MIN) return;
  throw new BackendFailed("the disk has no space for the copy", "ENOSPC");
}
