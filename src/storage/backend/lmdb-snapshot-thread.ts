/**
 * The worker thread that builds one store snapshot. It reads the rows in its own transaction and
 * produces the pages of the bbolt file. lmdb-snapshot.ts is the main thread's side.
 */
import { closeSync, openSync } from "node:fs";
import { parentPort, workerData, type MessagePort } from "node:worker_threads";
import { toError } from "#base";
import { type BboltPlan, BboltPlanner, BboltWriter } from "#snapshot";
import { checkRowCount } from "./commit-record.ts";
import { isCompressed, uncompressedBytes } from "./compressed-record.ts";
import { closeStoreEnvironment, decompressorOf, openStoreEnvironment } from "./dictionaries.ts";
import { CorruptRecord, DamagedPages, DamagedTable } from "./errors.ts";
import { BUCKETS, revisionIn, SNAPSHOT_CHUNK_BYTES } from "./bbolt-snapshot.ts";
import { CheckedCursor } from "./lmdb-cursor.ts";
import { type BinaryDatabase, keyTableRoot, type RawRow } from "./lmdb-env.ts";
import { readApplied, readRecord, verifiedValue } from "./lmdb-rows.ts";
import { PageScan } from "./page-scan.ts";
import { CHECKSUM_BYTES, checkRecord } from "./record-checksum.ts";
import { withStorageVersion } from "./storage-version.ts";
import { type AppliedPoint, CLUSTER_VERSION, type Row, type Table } from "./types.ts";

export interface SnapshotThreadOptions {
  readonly path: string;
}

export type SnapshotRequest =
  /** Asks for the next chunk of read number `reading`. The first request starts that read. */
  | { readonly kind: "next"; readonly reading: number; readonly offset: number }
  | { readonly kind: "end"; readonly reading: number }
  | { readonly kind: "close" };

export interface ThreadFault {
  readonly name: string;
  readonly message: string;
  /** Ours, the system's, or LMDB's number. */
  readonly code?: string | number | undefined;
  readonly table?: Table;
  readonly key?: Uint8Array;
  readonly found?: number;
  readonly wanted?: number;
}

export type SnapshotReply =
  /** The read transaction is open: later writes are not in the snapshot. */
  | { readonly kind: "viewed"; readonly applied: AppliedPoint }
  | { readonly kind: "planned"; readonly sizeBytes: number; readonly revision: number }
  /** `bytes` is undefined at the end of the file. */
  | { readonly kind: "chunk"; readonly reading: number; readonly bytes: Uint8Array | undefined }
  | { readonly kind: "failed"; readonly reading: number | undefined; readonly fault: ThreadFault };

const port = parentPort as MessagePort;
const { path } = workerData as SnapshotThreadOptions;

function openView() {
  // This fails for a missing file, which LMDB would create.
  const descriptor = openSync(path, "r");
  const environment = openStoreEnvironment(path);
  environment.root.resetReadTxn();
  const transaction = environment.root.useReadTransaction();
  const read = (table: Table, key: Buffer) =>
    readRecord(environment.tables.get(table) as BinaryDatabase, table, key, { transaction });
  return { descriptor, environment, transaction, read, applied: readApplied(read) };
}

const view = openView();
const decompressor = decompressorOf(view.environment);

function* rowsOf(table: Table): Generator<RawRow, void, void> {
  const database = view.environment.tables.get(table) as BinaryDatabase;
  const options = { transaction: view.transaction };
  const cursor = new CheckedCursor(database, table, { start: Buffer.alloc(0), options });
  try {
    for (let row = cursor.next(); row !== undefined; row = cursor.next()) yield row;
  } finally {
    cursor.close();
  }
}

/** Throws DamagedTable when a row is too short to have a checksum. */
function valueBytesOf(table: Table, key: Buffer, storedBytes: number): number {
  if (storedBytes >= CHECKSUM_BYTES) return storedBytes - CHECKSUM_BYTES;
  throw new DamagedTable(table, `key ${key.toString("hex")} has no checksum`);
}

function scanRecords(skipsValues: boolean): PageScan {
  const root = keyTableRoot(view.environment, view.transaction);
  return new PageScan({ descriptor: view.descriptor, root, skipsValues });
}

/** The size of the current record's value. Only a compressed store has to read the row for it. */
function recordBytesOf(scan: PageScan): number {
  const stored = decompressor && scan.stored();
  if (stored !== undefined && isCompressed(stored, scan.size)) {
    return uncompressedBytes(scan.key, stored);
  }
  return valueBytesOf("key", scan.key, scan.size);
}

function metaRows(): Row[] {
  const rows: Row[] = [];
  for (const { key, value } of rowsOf("meta")) {
    const valueBytes = valueBytesOf("meta", key, value.size);
    checkRecord("meta", key, value.bytes, valueBytes);
    rows.push({ key: Buffer.from(key), value: Buffer.from(value.bytes.subarray(0, valueBytes)) });
  }
  checkRowCount(view.read, "meta", rows.length);
  return withStorageVersion(rows, view.read("cluster", CLUSTER_VERSION));
}

function planFile(): BboltPlan & { readonly revision: number } {
  const planner = new BboltPlanner();
  let revision = 1;
  for (const table of BUCKETS) {
    planner.beginBucket(table);
    if (table === "meta") {
      for (const { key, value } of metaRows()) {
        planner.row(key.length, value.length);
        revision = Math.max(revision, revisionIn(table, key, value));
      }
      continue;
    }
    let count = 0;
    if (table === "key") {
      for (const scan = scanRecords(decompressor === undefined); scan.next(); count += 1) {
        planner.row(scan.key.length, recordBytesOf(scan));
        revision = Math.max(revision, revisionIn(table, scan.key));
      }
    } else {
      for (const { key, value } of rowsOf(table)) {
        planner.row(key.length, valueBytesOf(table, key, value.size));
        count += 1;
      }
    }
    checkRowCount(view.read, table, count);
  }
  return { ...planner.finish(), revision };
}

function* fileOf(plan: BboltPlan): Generator<Buffer, void, void> {
  const writer = new BboltWriter(plan, SNAPSHOT_CHUNK_BYTES);
  for (const table of BUCKETS) {
    writer.beginBucket(table);
    if (table === "meta") {
      for (const { key, value } of metaRows()) writer.row(key, value);
    } else if (table === "key") {
      for (const scan = scanRecords(false); scan.next(); ) {
        writer.row(scan.key, verifiedValue(decompressor, table, scan.key, scan.stored(), true));
        if (writer.hasFull) yield* writer.takeFull();
      }
    } else {
      for (const { key, value } of rowsOf(table)) {
        const valueBytes = valueBytesOf(table, key, value.size);
        checkRecord(table, key, value.bytes, valueBytes);
        writer.row(key, value.bytes, valueBytes);
        if (writer.hasFull) yield* writer.takeFull();
      }
    }
  }
  yield* writer.finish();
}

const plan = (() => {
  port.postMessage({ kind: "viewed", applied: view.applied } satisfies SnapshotReply);
  try {
    const planned = planFile();
    const { sizeBytes, revision } = planned;
    port.postMessage({ kind: "planned", sizeBytes, revision } satisfies SnapshotReply);
    return planned;
  } catch (error) {
    port.postMessage({ kind: "failed", reading: undefined, fault: faultOf(error) });
    return undefined;
  }
})();

const readings = new Map<number, Iterator<Buffer>>();

function handle(request: SnapshotRequest): void {
  if (request.kind === "close") {
    for (const reading of readings.values()) reading.return?.();
    view.transaction.done();
    closeSync(view.descriptor);
    void closeStoreEnvironment(view.environment).then(() => port.close());
    return;
  }
  const { reading } = request;
  if (request.kind === "end") {
    readings.get(reading)?.return?.();
    readings.delete(reading);
    return;
  }
  try {
    sendChunk(reading, request.offset);
  } catch (error) {
    // Mark the failed read as ended, so that requests already queued do not restart it.
    readings.set(reading, [].values());
    port.postMessage({ kind: "failed", reading, fault: faultOf(error) } satisfies SnapshotReply);
  }
}

function sendChunk(reading: number, offset: number): void {
  if (plan === undefined) throw new Error("cannot compute the layout of the snapshot");
  let chunks = readings.get(reading);
  if (chunks === undefined) {
    chunks = from(offset, fileOf(plan));
    readings.set(reading, chunks);
  }
  const step = chunks.next();
  if (step.done === true) {
    port.postMessage({ kind: "chunk", reading, bytes: undefined } satisfies SnapshotReply);
    return;
  }
  const bytes = step.value;
  const message: SnapshotReply = { kind: "chunk", reading, bytes };
  port.postMessage(message, [bytes.buffer as ArrayBuffer]);
}

function* from(offset: number, chunks: Iterable<Buffer>): Generator<Buffer, void, void> {
  let left = offset;
  for (const chunk of chunks) {
    // Use the length before yielding: transferring a chunk to the main thread detaches it.
    const skipped = Math.min(left, chunk.length);
    left -= skipped;
    if (skipped < chunk.length) yield skipped === 0 ? chunk : chunk.subarray(skipped);
  }
}

function faultOf(error: unknown): ThreadFault {
  if (error instanceof CorruptRecord) {
    const { name, message, table, key, found, wanted } = error;
    return { name, message, table, key, found, wanted };
  }
  if (error instanceof DamagedPages) return faultOf(new DamagedTable("key", error.message));
  if (error instanceof DamagedTable) {
    return { name: error.name, message: error.message, table: error.table };
  }
  const { name, message, code } = toError(error) as ThreadFault;
  return { name, message, code };
}

port.on("message", handle);
