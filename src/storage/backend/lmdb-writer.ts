/**
 * The writer thread: commits sealed batches in order, each in one durable transaction.
 *
 * A batch of 10 000 records takes 10 to 20 ms of CPU and a sync, too long for the main thread,
 * which only passes memory that it has already filled (docs/design/storage.md). Between batches,
 * this thread also checks the file for corruption on request (docs/design/integrity.md).
 */
import { closeSync, fsyncSync, openSync, renameSync, rmSync, statfsSync } from "node:fs";
import { dirname } from "node:path";
import { parentPort, workerData, type MessagePort } from "node:worker_threads";
import { errorText, freeBuffer } from "#base";
import { hasCommitRecord, verifyEnvironment, writeCommitRecord } from "./commit-record.ts";
import type { Compressor } from "./compressor.ts";
import {
  closeStoreEnvironment,
  decompressorOf,
  isPartlyCompressed,
  markPartlyCompressed,
  openCompressor,
  openStoreEnvironment,
} from "./dictionaries.ts";
import { CorruptRecord, DamagedPages, DamagedTable, errorCodeName } from "./errors.ts";
import { environmentSize, isFreelistEmpty } from "./lmdb-env.ts";
import type { BinaryDatabase, Environment, EnvironmentSize } from "./lmdb-env.ts";
import { verifyTable } from "./lmdb-rows.ts";
import { DELETE_MARK, FLAG_APPEND, OPERATION_HEADER_BYTES, TABLE_NAMES } from "./overlay.ts";
import { checkFile, type PageCheck } from "./page-check.ts";
import { CHECKSUM_BYTES } from "./record-checksum.ts";
import { rewriteStore } from "./rewrite-store.ts";
import type { SentSegment } from "./segment-pool.ts";
import type { WriterData } from "./spare-writer.ts";
import { WriterSegments } from "./writer-segments.ts";
import { verifyFile } from "./verify.ts";

export type WriterRequest =
  | { readonly kind: "batch"; readonly segments: SentSegment[]; readonly forget: number[] }
  | { readonly kind: "copy"; readonly path: string }
  | { readonly kind: "open"; readonly path: string; readonly check?: PageCheck | undefined }
  /** Closes the file and keeps the thread. "open" must come next. */
  | { readonly kind: "release" }
  | { readonly kind: "close" }
  | VerifyRequest;

/** Keys are latin1 strings, because posting a Buffer would copy its whole backing store. */
interface VerifyRequest {
  readonly kind: "verify";
  readonly descriptor: number;
  readonly lo: string;
  readonly bytesMax: number;
}

type Failure = { readonly kind: "failed"; readonly code: string; readonly message: string };
export type SizeReply = { readonly kind: "done"; readonly size: EnvironmentSize } | Failure;
type VerifyReply =
  | { readonly kind: "verified"; readonly bytes: number; readonly next: string | undefined }
  | Failure;
type ReleaseReply = { readonly kind: "released" } | Failure;
export type WriterReply = SizeReply | VerifyReply | ReleaseReply;
export type ReplyTo<Request> = Request extends VerifyRequest
  ? VerifyReply
  : Request extends { readonly kind: "release" }
    ? ReleaseReply
    : SizeReply;

export interface WriterOptions {
  readonly path: string;
  /** How much of the file to check before opening it; undefined if it was just checked. */
  readonly check: PageCheck | undefined;
  /** Whether to compress records; undefined to do so if the store has format 2. */
  readonly compresses: boolean | undefined;
  /** Commits are not synced. */
  readonly isDraft?: boolean | undefined;
}

const APPEND = { append: true };
const KEY_TABLE = TABLE_NAMES.indexOf("key");

/** With less than this free, a disk counts as full. */
const FULL_BYTES = 1024 * 1024;

const memory = new WriterSegments();
let compresses: boolean | undefined;
let isDraft = false;
let environment: Environment | undefined;
let compressor: Compressor | undefined;
let path = "";
const databases: BinaryDatabase[] = [];

function openAt(file: string): void {
  path = file;
  environment = openStoreEnvironment(file, isDraft ? "draft" : "write");
  databases.length = 0;
  verifyEnvironment(environment);
  for (const name of TABLE_NAMES) databases.push(environment.tables.get(name) as BinaryDatabase);
  if (isFreelistEmpty(environment)) beginFreelist(environment);
  setUpCompression(environment);
}

function setUpCompression(opened: Environment): void {
  const wasCompressed = decompressorOf(opened) !== undefined;
  const isOn = compresses ?? wasCompressed;
  if (!isOn && (!wasCompressed || isPartlyCompressed(opened))) return;
  const { entryCount } = (opened.tables.get("key") as BinaryDatabase).getStats() as {
    entryCount: number;
  };
  opened.root.transactionSync(() => {
    if (!isOn || (!wasCompressed && entryCount > 0)) markPartlyCompressed(opened);
    if (isOn) compressor = openCompressor(opened);
    writeCommitRecord(opened);
  });
}

async function closeFile(): Promise<void> {
  compressor?.close();
  compressor = undefined;
  if (environment !== undefined) await closeStoreEnvironment(environment);
  environment = undefined;
}

/**
 * A copy that an earlier release compacted has no free list, and LMDB crashes if it must create one
 * in a transaction that frees many pages. Commit a small transaction first to create the list.
 */
function beginFreelist(opened: Environment): void {
  if (!hasCommitRecord(opened)) return;
  opened.root.transactionSync(() => writeCommitRecord(opened));
}

function writeSegment(bytes: Buffer, used: number): void {
  let at = 0;
  while (at < used) {
    const marker = bytes.readUInt32LE(at);
    const keyBytes = bytes.readUInt16LE(at + 4);
    const table = bytes[at + 6] as number;
    const database = databases[table] as BinaryDatabase;
    const flags = bytes[at + 7] as number;
    const keyAt = at + OPERATION_HEADER_BYTES;
    const valueAt = keyAt + keyBytes;
    const key = bytes.subarray(keyAt, valueAt);
    if (marker === DELETE_MARK) {
      database.removeSync(key);
      at = valueAt + CHECKSUM_BYTES;
      continue;
    }
    at = valueAt + marker + CHECKSUM_BYTES;
    let value = bytes.subarray(valueAt, at);
    if (compressor !== undefined && table === KEY_TABLE) value = compressor.compress(value);
    if ((flags & FLAG_APPEND) !== 0) {
      // LMDB's append mode fills pages completely instead of splitting them in half.
      if (database.putSync(key, value, APPEND) as unknown as boolean) continue;
    }
    database.putSync(key, value);
  }
}

function writeBatch(segments: readonly SentSegment[]): void {
  // The transaction returns once the file is synced, and aborts and throws on failure.
  (environment as Environment).root.transactionSync(() => {
    for (const segment of segments) writeSegment(memory.bytesOf(segment), segment.used);
    writeCommitRecord(environment as Environment);
  });
  for (const { id, bytes } of segments) {
    // Free a large operation's private buffer now instead of at a later GC.
    if (id === 0) freeBuffer((bytes as Uint8Array).buffer);
  }
}

/**
 * Writes a compacted copy, and renames it to `target` once it is complete and synced. From then on
 * a restart uses the copy, so the old file must not be written again: "open" must come next.
 */
async function copyTo(target: string): Promise<void> {
  const draft = `${target}.tmp`;
  rmSync(draft, { force: true });
  try {
    const source = environment as Environment;
    const compresses = compressor !== undefined;
    await rewriteStore({ source, sourcePath: path, targetPath: draft, compresses });
    syncPath(draft);
    renameSync(draft, target);
  } catch (error) {
    rmSync(draft, { force: true });
    throw error;
  }
}

function syncPath(name: string): void {
  const file = openSync(name, "r");
  try {
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}

function verify({ descriptor, lo, bytesMax }: VerifyRequest): VerifyReply {
  try {
    const decompressor = decompressorOf(environment as Environment);
    // Dictionaries are used from memory, so nothing else would notice their corruption on disk.
    if (decompressor !== undefined && lo === "") {
      verifyTable(databases[TABLE_NAMES.indexOf("local")] as BinaryDatabase, "local");
    }
    const from = Buffer.from(lo, "latin1");
    const { bytes, next } = verifyFile(descriptor, from, bytesMax, decompressor);
    return { kind: "verified", bytes, next: next?.latin1Slice() };
  } catch (error) {
    // Treat an unreadable page as corruption: its data is lost either way.
    const code = (error as { code?: unknown }).code === "EIO" ? "DAMAGED" : errorCode(error);
    const message =
      error instanceof CorruptRecord
        ? error.inFile(path).message
        : `${path}: ${(error as Error).message}`;
    return { kind: "failed", code, message };
  }
}

async function handle(request: Exclude<WriterRequest, VerifyRequest>): Promise<void> {
  switch (request.kind) {
    case "batch":
      memory.forget(request.forget);
      writeBatch(request.segments);
      return;
    case "copy":
      await copyTo(request.path);
      return;
    case "open":
      // Make the copy's rename durable, or a power loss could lose every later write.
      if (request.check === undefined) syncPath(dirname(request.path));
      await closeFile();
      if (request.check !== undefined) checkFile(request.path, request.check);
      openAt(request.path);
      return;
    case "release":
    case "close":
      await closeFile();
      return;
  }
}

/** Needed because LMDB reports a short write on a full disk as EIO. */
function isDiskFull(): boolean {
  try {
    const { bavail, bsize } = statfsSync(dirname(path));
    return bavail * bsize < FULL_BYTES;
  } catch {
    return false;
  }
}

function errorCode(error: unknown): string {
  const isDamage =
    error instanceof CorruptRecord ||
    error instanceof DamagedTable ||
    error instanceof DamagedPages;
  if (isDamage) return "DAMAGED";
  const name = errorCodeName((error as { code?: unknown }).code);
  return name === "EIO" && isDiskFull() ? "ENOSPC" : name;
}

const port = parentPort as MessagePort;
let broken: Failure | undefined;
let work: Promise<void> = Promise.resolve();

function reply(message: WriterReply): void {
  port.postMessage(message);
}

async function serve(request: WriterRequest): Promise<void> {
  // A failed write is never retried: the main thread marks the backend as failed.
  if (broken !== undefined && request.kind !== "close") return reply(broken);
  if (request.kind === "verify") return reply(verify(request));
  try {
    await handle(request);
    if (request.kind === "close") {
      port.close();
      return;
    }
    if (request.kind === "release") return reply({ kind: "released" });
    const size = environmentSize(environment as Environment);
    (environment as Environment).root.resetReadTxn();
    reply({ kind: "done", size });
  } catch (error) {
    const code = errorCode(error);
    const reason = errorText(error);
    const message = code === "ENOSPC" ? `no space left on device (${dirname(path)})` : reason;
    const failure = { kind: "failed", code, message } as const;
    // A failed copy leaves the store intact.
    if (request.kind !== "copy") broken = failure;
    reply(failure);
    if (request.kind === "close") port.close();
  }
}

function enqueue(request: WriterRequest): void {
  work = work.then(() => serve(request));
}

port.once("message", (options: WriterOptions) => {
  compresses = options.compresses;
  isDraft = options.isDraft === true;
  enqueue({ kind: "open", path: options.path, check: options.check });
  port.on("message", enqueue);
});
const { loaded } = workerData as WriterData;
Atomics.store(loaded, 0, 1);
Atomics.notify(loaded, 0);
