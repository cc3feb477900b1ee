/**
 * The commit record: each table's row count and the applied position, which every batch writes
 * last, into table `local`.
 *
 * Row checksums cannot detect a missing row. A flipped bit in LMDB's own pages can hide rows, a
 * whole table or the applied index, so the store is compared with this record when it is opened.
 *
 * Format: a little-endian double for each table of TABLE_NAMES, then index and term.
 */
import { DamagedTable } from "./errors.ts";
import { type BinaryDatabase, type Environment, lastPage } from "./lmdb-env.ts";
import { readApplied, readRecord, verifyTable } from "./lmdb-rows.ts";
import { putOperation } from "./operation.ts";
import { CHECKSUM_BYTES, recordChecksum } from "./record-checksum.ts";
import { type AppliedPoint, type Table, TABLE_NAMES } from "./types.ts";

const KEY = Buffer.from("lastCommit", "latin1");
const FIELD_BYTES = 8;
const RECORD_BYTES = (TABLE_NAMES.length + 2) * FIELD_BYTES;
/** A file with more pages than this is not new, so it must contain a commit record. */
const UNUSED_PAGES_MAX = 64;

/** Stores the row counts and the applied position. Call at the end of a write transaction. */
export function writeCommitRecord(environment: Environment): void {
  databaseOf(environment, "local").putSync(KEY, commitRecord(environment));
}

/** Like `writeCommitRecord`, but returns the put operation instead of executing it. */
export function commitRecordOperation(environment: Environment): Buffer {
  return putOperation("local", KEY, commitRecord(environment));
}

function commitRecord(environment: Environment): Buffer {
  const record = Buffer.alloc(RECORD_BYTES + CHECKSUM_BYTES);
  TABLE_NAMES.forEach((name, position) => {
    if (name !== "local")
      record.writeDoubleLE(countRows(environment, name), position * FIELD_BYTES);
  });
  const applied = appliedOf(environment);
  record.writeDoubleLE(applied.index, RECORD_BYTES - 2 * FIELD_BYTES);
  record.writeDoubleLE(applied.term, RECORD_BYTES - FIELD_BYTES);
  record.writeUInt32LE(recordChecksum(KEY, record, RECORD_BYTES), RECORD_BYTES);
  return record;
}

/** Whether the store has a commit record, which it lacks only before its first commit. */
export function hasCommitRecord(environment: Environment): boolean {
  return readRecord(databaseOf(environment, "local"), "local", KEY) !== undefined;
}

/**
 * Checks the store against its commit record, and throws DamagedTable or CorruptRecord. Reads every
 * row of every table except `key`, which is too large; its rows are checked when they are read.
 */
export function verifyEnvironment(environment: Environment): void {
  const record = readRecord(databaseOf(environment, "local"), "local", KEY);
  if (record === undefined) {
    const isUsed =
      lastPage(environment) > UNUSED_PAGES_MAX ||
      TABLE_NAMES.some((name) => countRows(environment, name) > 0);
    if (isUsed) throw new DamagedTable("local", "the last commit's record is missing");
    return;
  }
  for (const [position, name] of TABLE_NAMES.entries()) {
    if (name === "local") continue;
    const counted = countRows(environment, name);
    const found = name === "key" ? counted : verifyTable(databaseOf(environment, name), name);
    const wanted = record.readDoubleLE(position * FIELD_BYTES);
    if (found !== wanted || counted !== wanted) {
      const seen = found === wanted ? counted : found;
      throw new DamagedTable(name, `found ${seen} rows, the last commit counted ${wanted}`);
    }
  }
  const applied = appliedOf(environment);
  const index = record.readDoubleLE(RECORD_BYTES - 2 * FIELD_BYTES);
  const term = record.readDoubleLE(RECORD_BYTES - FIELD_BYTES);
  if (applied.index !== index || applied.term !== term) {
    throw new DamagedTable(
      "meta",
      `found index ${applied.index}, term ${applied.term}; ` +
        `the last commit wrote index ${index}, term ${term}`,
    );
  }
}

/** Throws DamagedTable if `found` differs from the table's row count in the commit record. */
export function checkRowCount(
  read: (table: Table, key: Buffer) => Buffer | undefined,
  table: Table,
  found: number,
): void {
  const wanted = read("local", KEY)?.readDoubleLE(TABLE_NAMES.indexOf(table) * FIELD_BYTES) ?? 0;
  if (found === wanted) return;
  throw new DamagedTable(table, `found ${found} rows, the last commit counted ${wanted}`);
}

export function countRows(environment: Environment, table: Table): number {
  const database = databaseOf(environment, table) as unknown as {
    readonly db: { stat(): { readonly entryCount: number } };
  };
  return database.db.stat().entryCount;
}

function appliedOf(environment: Environment): AppliedPoint {
  return readApplied((table, key) => readRecord(databaseOf(environment, table), table, key));
}

function databaseOf(environment: Environment, table: Table): BinaryDatabase {
  return environment.tables.get(table) as BinaryDatabase;
}
