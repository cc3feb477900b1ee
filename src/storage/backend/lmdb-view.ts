/**
 * Implements ReadView with an LMDB read transaction. A view sees only the data that was committed
 * when it was opened, and not the writes still buffered in memory.
 */
import { assert, AssertionError, errorText } from "#base";
import { decompressorOf } from "./dictionaries.ts";
import { BackendFailed, CorruptRecord, DamagedTable } from "./errors.ts";
import { type BinaryDatabase, keyTableRoot } from "./lmdb-env.ts";
import { readApplied, readRecord, rowsOf } from "./lmdb-rows.ts";
import { mergeRows } from "./merge.ts";
import type { OpenFile } from "./open-file.ts";
import type { ReadView, Table } from "./types.ts";

/** Opens a read view of `file`. `onClose` is called once, after the view has released the file. */
export function openView(file: OpenFile, onClose: (view: ReadView) => void): ReadView {
  const { root, tables } = file.environment;
  root.resetReadTxn();
  const transaction = root.useReadTransaction();
  // Reset again, so that later reads on the backend do not share this view's transaction.
  root.resetReadTxn();
  file.hold();
  let isOpen = true;
  const close = (): void => {
    if (!isOpen) return;
    isOpen = false;
    transaction.done();
    file.release();
    onClose(view);
  };
  const read = <T>(table: Table, from: (database: BinaryDatabase) => T): T => {
    assert(isOpen, "read from a closed view");
    try {
      return from(tables.get(table) as BinaryDatabase);
    } catch (error) {
      throw namedError(table, error, file.path);
    }
  };
  const get = (table: Table, key: Buffer): Buffer | undefined =>
    read(table, (database) => readRecord(database, table, key, { transaction }));
  const scan: ReadView["scan"] = (table, lo, hi, limit, bytesMax = Infinity) =>
    read(table, (database) => {
      const rows = rowsOf(database, table, lo, hi, { transaction });
      try {
        return mergeRows(rows.next, [], hi, { limit, bytesMax });
      } finally {
        rows.close();
      }
    });
  const packedRecords: ReadView["packedRecords"] = (lo, hi) =>
    file.prefetcher.packed(
      read("key", () => keyTableRoot(file.environment, transaction)),
      decompressorOf(file.environment),
      { lo, hi },
    );
  const view = { applied: readApplied(get), get, scan, packedRecords, close };
  return view;
}

/** Classifies a read error. Unexpected LMDB errors count as corruption. */
export function namedError(table: Table, error: unknown, file: string): unknown {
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
