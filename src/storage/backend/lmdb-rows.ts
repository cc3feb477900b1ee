/** Reads rows of an LMDB table and verifies their checksums. */
import { noteProgress } from "#thread";
import { type Decompressor, isCompressed, uncompressedBytes } from "./compressed-record.ts";
import { CheckedCursor } from "./lmdb-cursor.ts";
import { type BinaryDatabase, copyOf, type FastDatabase, type RawRow } from "./lmdb-env.ts";
import type { RowSource } from "./merge.ts";
import { CHECKSUM_BYTES, checkedValue } from "./record-checksum.ts";
import type { ScanMemory } from "./scan-memory.ts";
import { type AppliedPoint, META_CONSISTENT_INDEX, META_TERM, type Table } from "./types.ts";

const NO_KEY = Buffer.alloc(0);
export const META_INDEX_KEY = Buffer.from(META_CONSISTENT_INDEX, "latin1");
export const META_TERM_KEY = Buffer.from(META_TERM, "latin1");

/** Verifies a stored row and returns its value. An uncompressed value is a view of the row. */
export function verifiedValue(
  decompressor: Decompressor | undefined,
  table: Table,
  key: Buffer,
  stored: Buffer,
  isBorrowed = false,
): Buffer {
  return decompressor !== undefined && isCompressed(stored, stored.length)
    ? decompressor.value(key, stored, stored.length, isBorrowed)
    : checkedValue(table, key, stored);
}

/**
 * Reads and verifies a value, or throws CorruptRecord. `options` may specify a read transaction.
 */
export function readRecord(
  database: BinaryDatabase,
  table: Table,
  key: Buffer,
  options?: object,
): Buffer | undefined {
  const found = (database as FastDatabase).getBinaryFast(key, options);
  if (found === undefined) return undefined;
  return verifiedValue(database.decompressor, table, key, copyOf(found, found.length));
}

/** Like `readRecord`, but returns a view of memory that the next read overwrites. */
export function borrowRecord(
  database: BinaryDatabase,
  table: Table,
  key: Buffer,
): Buffer | undefined {
  const found = (database as FastDatabase).getBinaryFast(key);
  if (found === undefined) return undefined;
  // lmdb-js returns a large value as a Uint8Array over the memory map instead of a Buffer.
  const stored = Buffer.isBuffer(found) ? found : copyOf(found, found.length);
  return verifiedValue(database.decompressor, table, key, stored, true);
}

/**
 * Returns the size of a value without decompressing it. It does not verify the row's checksum,
 * except for an uncompressed row in a store that also has compressed rows.
 */
export function recordSize(database: BinaryDatabase, key: Buffer): number | undefined {
  const found = (database as FastDatabase).getBinaryFast(key);
  if (found === undefined) return undefined;
  if (database.decompressor !== undefined) {
    if (isCompressed(found, found.length)) return uncompressedBytes(key, found);
    // Verify the checksum, because this may be a compressed row whose first byte is corrupt.
    return checkedValue("key", key, copyOf(found, found.length)).length;
  }
  return Math.max(0, found.length - CHECKSUM_BYTES);
}

/** Verifies a row and copies its value into `memory`. */
function valueIn(
  memory: ScanMemory,
  decompressor: Decompressor | undefined,
  table: Table,
  { key, value: { bytes, size } }: RawRow,
): Buffer {
  if (decompressor === undefined || !isCompressed(bytes, size)) {
    return checkedValue(table, key, memory.copy(bytes, size));
  }
  const value = decompressor.value(key, copyOf(bytes, size), size, true);
  return memory.copy(value, value.length);
}

/**
 * Iterates over the rows with lo <= key < hi. If `memory` is given, values are copied into it
 * instead of into new buffers. The caller must call `close`. Throws CorruptRecord or DamagedTable.
 */
export function rowsOf(
  database: BinaryDatabase,
  table: Table,
  lo: Buffer,
  hi: Buffer | undefined,
  options?: object,
  memory?: ScanMemory,
): { next: RowSource; close: () => void } {
  // If no row precedes `lo`, scan from the start of the table instead of seeking. On a corrupt
  // page, a seek could skip the first row unnoticed.
  const start = hasRowBefore(database, table, lo, options) ? lo : NO_KEY;
  const cursor = new CheckedCursor(database, table, { start, options });
  const end = hi?.latin1Slice();
  return {
    next: () => {
      const row = cursor.next();
      if (row === undefined) return undefined;
      const text = cursor.text as string;
      if (end !== undefined && text >= end) {
        checkNeighbor(database, table, cursor, row);
        return undefined;
      }
      const { key, value: stored } = row;
      const { decompressor } = database;
      const value =
        memory === undefined
          ? verifiedValue(decompressor, table, key, copyOf(stored.bytes, stored.size))
          : valueIn(memory, decompressor, table, row);
      return { key, text, value };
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
  const { bytes, size } = row.value;
  verifiedValue(database.decompressor, table, row.key, copyOf(bytes, size), true);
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
