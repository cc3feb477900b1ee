/** Reads rows of an LMDB table and verifies their checksums. */
import { noteProgress } from "#thread";
import { compareBytes } from "#base";
import { type Decompressor, isCompressed, uncompressedBytes } from "./compressed-record.ts";
import { CheckedCursor } from "./lmdb-cursor.ts";
import { type BinaryDatabase, type FastDatabase, type RawRow, storedIn } from "./lmdb-env.ts";
import type { RowSource } from "./merge.ts";
import { bytesOf, CHECKSUM_BYTES, checkRecord, type Stored } from "./record-checksum.ts";
import { type AppliedPoint, META_CONSISTENT_INDEX, META_TERM, type Table } from "./types.ts";

const NO_KEY = Buffer.alloc(0);
export const META_INDEX_KEY = Buffer.from(META_CONSISTENT_INDEX, "latin1");
export const META_TERM_KEY = Buffer.from(META_TERM, "latin1");

/**
 * Verifies a row and returns its value. A borrowed value is valid only as long as the stored bytes,
 * and until the next call.
 */
export function verifiedValue(
  decompressor: Decompressor | undefined,
  table: Table,
  key: Buffer,
  stored: Stored,
  isBorrowed: boolean,
): Buffer {
  if (decompressor !== undefined && isCompressed(stored)) {
    return decompressor.value(key, bytesOf(stored), isBorrowed);
  }
  const { bytes, at } = stored;
  const valueBytes = checkRecord(table, key, stored);
  if (isBorrowed) return bytes.subarray(at, at + valueBytes);
  const value = Buffer.allocUnsafe(valueBytes);
  bytes.copy(value, 0, at, at + valueBytes);
  return value;
}

/**
 * Reads and verifies a value, or throws CorruptRecord. `options` may specify a read transaction.
 * The next read overwrites a borrowed value.
 */
export function readRecord(
  database: BinaryDatabase,
  table: Table,
  key: Buffer,
  options?: object,
  isBorrowed = false,
): Buffer | undefined {
  const found = (database as FastDatabase).getBinaryFast(key, options);
  if (found === undefined) return undefined;
  return verifiedValue(database.decompressor, table, key, storedIn(found), isBorrowed);
}

/**
 * Returns the size of a value without decompressing it. It does not verify the row's checksum,
 * except for an uncompressed row in a store that also has compressed rows.
 */
export function recordSize(database: BinaryDatabase, key: Buffer): number | undefined {
  const found = (database as FastDatabase).getBinaryFast(key);
  if (found === undefined) return undefined;
  if (database.decompressor === undefined) return Math.max(0, found.length - CHECKSUM_BYTES);
  const stored = storedIn(found);
  if (isCompressed(stored)) return uncompressedBytes(key, stored.bytes);
  // Verify the checksum, because this may be a compressed row whose first byte is corrupt.
  return checkRecord("key", key, stored);
}

/**
 * Iterates over the rows with lo <= key < hi. The caller must call `close`. Throws CorruptRecord or
 * DamagedTable.
 */
export function rowsOf(
  database: BinaryDatabase,
  table: Table,
  lo: Buffer,
  hi: Buffer | undefined,
  options?: object,
): { next: RowSource; close: () => void } {
  // If no row precedes `lo`, scan from the start of the table instead of seeking. On a corrupt
  // page, a seek could skip the first row unnoticed.
  const start = hasRowBefore(database, table, lo, options) ? lo : NO_KEY;
  const cursor = new CheckedCursor(database, table, { start, options });
  return {
    next: () => {
      const row = cursor.next();
      if (row === undefined) return undefined;
      const { key } = row;
      if (hi !== undefined && compareBytes(key, hi) >= 0) {
        checkNeighbor(database, table, cursor, row);
        return undefined;
      }
      return { key, value: verifiedValue(database.decompressor, table, key, row.value, false) };
    },
    close: () => cursor.close(),
  };
}

/** Whether a row precedes `start`. If so, that row is checked for corruption. */
function hasRowBefore(
  database: BinaryDatabase,
  table: Table,
  start: Buffer,
  options: object | undefined,
): boolean {
  if (start.length === 0) return false;
  const cursor = new CheckedCursor(database, table, { start, isReverse: true, options });
  try {
    const row = cursor.next();
    if (row !== undefined) checkNeighbor(database, table, cursor, row);
    return row !== undefined;
  } finally {
    cursor.close();
  }
}

/**
 * Checks the nearest row outside a range, because corruption can make a row of the range appear to
 * lie outside it. Such a row has a wrong checksum, or is out of order with the next row.
 */
function checkNeighbor(
  database: BinaryDatabase,
  table: Table,
  cursor: CheckedCursor,
  row: RawRow,
): void {
  verifiedValue(database.decompressor, table, row.key, row.value, true);
  cursor.next();
}

/** Checks every row of a table and returns the row count. Throws at the first corrupt row. */
export function verifyTable(database: BinaryDatabase, table: Table): number {
  const { next, close } = rowsOf(database, table, NO_KEY, undefined);
  let count = 0;
  try {
    for (; next() !== undefined; count += 1) noteProgress();
  } finally {
    close();
  }
  return count;
}

export function readApplied(get: (table: Table, key: Buffer) => Buffer | undefined): AppliedPoint {
  const index = get("meta", META_INDEX_KEY);
  const term = get("meta", META_TERM_KEY);
  return {
    index: index === undefined ? 0 : Number(index.readBigUInt64BE()),
    term: term === undefined ? 0 : Number(term.readBigUInt64BE()),
  };
}
