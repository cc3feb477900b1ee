/** Reads rows of an LMDB table and verifies their checksums. */
import { type Decompressor, isCompressed, uncompressedBytes } from "./compressed-record.ts";
import { DamagedTable } from "./errors.ts";
import { type BinaryDatabase, copyOf, type RawRow } from "./lmdb-env.ts";
import type { RowSource } from "./merge.ts";
import { CHECKSUM_BYTES, checkedValue } from "./record-checksum.ts";
import type { ScanMemory } from "./scan-memory.ts";
import { type AppliedPoint, META_CONSISTENT_INDEX, META_TERM, type Table } from "./types.ts";

const LOWEST_KEY = Buffer.of(0);
export const META_INDEX_KEY = Buffer.from(META_CONSISTENT_INDEX, "latin1");
export const META_TERM_KEY = Buffer.from(META_TERM, "latin1");

/** Declares the second argument of `getBinaryFast`, which lmdb-js's types omit. */
interface FastDatabase {
  getBinaryFast(key: Buffer, options?: object): Uint8Array | undefined;
}

/** Verifies a stored row, and returns its value: a view of the row, unless that is compressed. */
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

/** `options` may name a read transaction. Throws CorruptRecord. */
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

/** As `readRecord`, but a view of memory that the next read overwrites. */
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

/** Returns the value's size, without decompressing it. In format 1 it is not checked either. */
export function recordSize(database: BinaryDatabase, key: Buffer): number | undefined {
  const found = (database as FastDatabase).getBinaryFast(key);
  if (found === undefined) return undefined;
  if (database.decompressor !== undefined) {
    if (isCompressed(found, found.length)) return uncompressedBytes(key, found);
    // This may be a compressed row whose first byte is corrupt.
    return checkedValue("key", key, copyOf(found, found.length)).length;
  }
  return Math.max(0, found.length - CHECKSUM_BYTES);
}

/** A verified value in `memory`. */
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
 * Rows with lo <= key < hi, with their values in `memory` if it is given. Throws CorruptRecord,
 * DamagedTable. `close` must be called.
 */
export function rowsOf(
  database: BinaryDatabase,
  table: Table,
  lo: Buffer,
  hi: Buffer | undefined,
  options?: object,
  memory?: ScanMemory,
): { next: RowSource; close: () => void } {
  // Without a start, lmdb-js would leave out the lowest keys.
  const range = { ...options, start: lo.length > 0 ? lo : LOWEST_KEY };
  if (hi !== undefined) Object.assign(range, { end: hi });
  const iterator = (database.getRange(range) as unknown as Iterable<RawRow>)[Symbol.iterator]();
  let previous = "";
  return {
    next: () => {
      const step = iterator.next();
      if (step.done === true) return undefined;
      const { key, value: stored } = step.value;
      // A flipped bit in a page can show one row twice and hide another: each with a good checksum.
      const text = key.latin1Slice();
      if (text <= previous) {
        throw new DamagedTable(table, `key ${key.toString("hex")} is out of order`);
      }
      previous = text;
      const { decompressor } = database;
      const value =
        memory === undefined
          ? verifiedValue(decompressor, table, key, copyOf(stored.bytes, stored.size))
          : valueIn(memory, decompressor, table, step.value);
      return { key, text, value };
    },
    close: () => iterator.return?.(),
  };
}

/** Checks every row of a table and returns the row count. Throws at the first corrupt row. */
export function verifyTable(database: BinaryDatabase, table: Table): number {
  const { next, close } = rowsOf(database, table, LOWEST_KEY, undefined);
  let count = 0;
  try {
    while (next() !== undefined) count += 1;
  } finally {
    close();
  }
  return count;
}

/** Returns the table's highest key, or an empty buffer if the table is empty. */
export function lastKey(database: BinaryDatabase): Buffer {
  for (const key of database.getKeys({ reverse: true, limit: 1 })) return key;
  return Buffer.alloc(0);
}

export function readApplied(get: (table: Table, key: Buffer) => Buffer | undefined): AppliedPoint {
  const index = get("meta", META_INDEX_KEY);
  const term = get("meta", META_TERM_KEY);
  return {
    index: index === undefined ? 0 : Number(index.readBigUInt64BE()),
    term: term === undefined ? 0 : Number(term.readBigUInt64BE()),
  };
}
