/**
 * Converts an LMDB store into a snapshot in etcd's bbolt format. It reads from one transaction, and
 * verifies every row. Its reads can block on the disk, so lmdb-snapshot.ts runs it on a worker
 * thread unless the store is small.
 */
import { type BboltPlan, BboltPlanner, BboltWriter } from "#snapshot";
import { noteProgress } from "#thread";
import {
  BUCKETS,
  changedValue,
  isOmitted,
  revisionIn,
  SNAPSHOT_CHUNK_BYTES,
} from "./bbolt-snapshot.ts";
import { checkRowCount } from "./commit-record.ts";
import { isCompressed, uncompressedBytes } from "./compressed-record.ts";
import { decompressorOf } from "./dictionaries.ts";
import { DamagedTable } from "./errors.ts";
import { CheckedCursor } from "./lmdb-cursor.ts";
import { type BinaryDatabase, type Environment, keyTableRoot, type RawRow } from "./lmdb-env.ts";
import { readApplied, readRecord, verifiedValue } from "./lmdb-rows.ts";
import { PageScan } from "./page-scan.ts";
import { bytesOf, CHECKSUM_BYTES, checkRecord } from "./record-checksum.ts";
import { withStorageVersion } from "./storage-version.ts";
import {
  type BboltSnapshot,
  CLUSTER_VERSION,
  type Row,
  type SnapshotContent,
  type Table,
} from "./types.ts";

export type SnapshotPlan = BboltPlan & Pick<BboltSnapshot, "applied" | "revision">;

const SLICE_ROWS = 256;

/**
 * Builds one snapshot. The generator methods yield `undefined` after each slice of rows, so that
 * the caller can pause.
 */
export class SnapshotBuilder {
  readonly #environment: Environment;
  readonly #descriptor: number;
  readonly #content: SnapshotContent;
  readonly #transaction: { done(): void };
  #rows = 0;

  /**
   * Opens the read transaction, so later writes are not in the snapshot. The caller remains
   * responsible for closing the environment and the descriptor.
   */
  constructor(environment: Environment, descriptor: number, content: SnapshotContent) {
    this.#content = content;
    this.#environment = environment;
    this.#descriptor = descriptor;
    environment.root.resetReadTxn();
    this.#transaction = environment.root.useReadTransaction();
    // Reset again, so that other reads on this thread do not share the transaction.
    environment.root.resetReadTxn();
  }

  *plan(): Generator<undefined, SnapshotPlan> {
    const planner = new BboltPlanner();
    const applied = readApplied(this.#read);
    const hasCompression = decompressorOf(this.#environment) !== undefined;
    let revision = 1;
    for (const table of BUCKETS) {
      planner.beginBucket(table);
      if (table === "meta") {
        for (const { key, value } of this.#metaRows()) {
          planner.row(key.length, value.length);
          revision = Math.max(revision, revisionIn(table, key, value));
        }
        continue;
      }
      let count = 0;
      if (table === "key") {
        for (const scan = this.#scanRecords(!hasCompression); scan.next(); count += 1) {
          planner.row(scan.key.length, recordBytesOf(scan, hasCompression));
          revision = Math.max(revision, revisionIn(table, scan.key));
          if (this.#endsSlice()) yield;
        }
      } else {
        for (const { key, value } of this.#rowsOf(table)) {
          count += 1;
          if (isOmitted(this.#content, table, key)) continue;
          const valueBytes = valueBytesOf(table, key, value.size);
          const changed = changedValue(
            this.#content,
            applied.index,
            table,
            value.bytes,
            valueBytes,
          );
          planner.row(key.length, changed?.length ?? valueBytes);
          if (this.#endsSlice()) yield;
        }
      }
      checkRowCount(this.#read, table, count);
    }
    return { ...planner.finish(), revision, applied };
  }

  /** Yields the bytes of the bbolt file in chunks, which the caller may keep. */
  *chunks(plan: BboltPlan): Generator<Buffer | undefined, void> {
    const writer = new BboltWriter(plan, SNAPSHOT_CHUNK_BYTES);
    const { index } = readApplied(this.#read);
    const decompressor = decompressorOf(this.#environment);
    for (const table of BUCKETS) {
      writer.beginBucket(table);
      if (table === "meta") {
        for (const { key, value } of this.#metaRows()) writer.row(key, value);
      } else if (table === "key") {
        for (const scan = this.#scanRecords(false); scan.next();) {
          writer.row(scan.key, verifiedValue(decompressor, table, scan.key, scan.stored(), true));
          if (writer.hasFull) yield* writer.takeFull();
          if (this.#endsSlice()) yield;
        }
      } else {
        for (const { key, value } of this.#rowsOf(table)) {
          const valueBytes = checkRecord(table, key, value);
          if (isOmitted(this.#content, table, key)) continue;
          const changed = changedValue(this.#content, index, table, value.bytes, valueBytes);
          writer.row(key, changed ?? value.bytes, changed?.length ?? valueBytes);
          if (writer.hasFull) yield* writer.takeFull();
          if (this.#endsSlice()) yield;
        }
      }
    }
    yield* writer.finish();
  }

  /**
   * Ends the read transaction. Call only after the generators of `plan` and `chunks` have ended.
   */
  close(): void {
    this.#transaction.done();
  }

  readonly #read = (table: Table, key: Buffer): Buffer | undefined =>
    readRecord(this.#database(table), table, key, { transaction: this.#transaction });

  #endsSlice(): boolean {
    return (this.#rows += 1) % SLICE_ROWS === 0;
  }

  #database(table: Table): BinaryDatabase {
    return this.#environment.tables.get(table) as BinaryDatabase;
  }

  *#rowsOf(table: Table): Generator<RawRow, void, void> {
    const range = { start: Buffer.alloc(0), options: { transaction: this.#transaction } };
    const cursor = new CheckedCursor(this.#database(table), table, range);
    try {
      for (let row = cursor.next(); row !== undefined; row = cursor.next()) {
        noteProgress();
        yield row;
      }
    } finally {
      cursor.close();
    }
  }

  #scanRecords(skipsValues: boolean): PageScan {
    const root = keyTableRoot(this.#environment, this.#transaction);
    return new PageScan({ descriptor: this.#descriptor, root, skipsValues });
  }

  #metaRows(): Row[] {
    const rows: Row[] = [];
    for (const { key, value } of this.#rowsOf("meta")) {
      rows.push({ key, value: verifiedValue(undefined, "meta", key, value, false) });
    }
    checkRowCount(this.#read, "meta", rows.length);
    return withStorageVersion(rows, this.#read("cluster", CLUSTER_VERSION));
  }
}

/** The size of a row's value without its checksum. Throws DamagedTable if the row is too short. */
function valueBytesOf(table: Table, key: Buffer, storedBytes: number): number {
  if (storedBytes >= CHECKSUM_BYTES) return storedBytes - CHECKSUM_BYTES;
  throw new DamagedTable(table, `key ${key.toString("hex")} has no checksum`);
}

/** The size of the current record's value. Only a compressed store has to read the row for it. */
function recordBytesOf(scan: PageScan, hasCompression: boolean): number {
  const stored = hasCompression ? scan.stored() : undefined;
  if (stored !== undefined && isCompressed(stored)) {
    return uncompressedBytes(scan.key, bytesOf(stored));
  }
  return valueBytesOf("key", scan.key, scan.size);
}
