/**
 * The store's worker thread. It verifies and defragments the store file and compresses records, so
 * that this work does not block the main thread.
 */
import { serveCalls } from "#thread";
import { Decompressor } from "./compressed-record.ts";
import { Compressor } from "./compressor.ts";
import { verifiedValue } from "./lmdb-rows.ts";
import { putOperation, readOperation } from "./operation.ts";
import { prepareStore } from "./prepare-store.ts";
import { CHECKSUM_BYTES, checkRecord, withChecksum } from "./record-checksum.ts";
import { rewriteStore } from "./rewrite-store.ts";
import { TABLE_NAMES } from "./types.ts";
import { scanTable, verifyFile } from "./verify.ts";

/**
 * Identifies the store file in a request to this thread. All requests to one thread refer to the
 * same file, and nothing writes to the file during a request.
 */
interface InFile {
  readonly descriptor: number;
}

/**
 * A request to verify rows. Keys are latin1 strings, because posting a Buffer to a thread would
 * copy its whole backing store.
 */
interface VerifyRequest extends InFile {
  readonly isCompressed: boolean;
  readonly lo: string;
  readonly bytesMax: number;
}

const KEY_TABLE = TABLE_NAMES.indexOf("key");
const NOTHING = Buffer.alloc(0);

let decompressor: Decompressor | undefined;
let compressor: Compressor | undefined;
/** Put operations for the dictionaries that the compressor has built during this call. */
const learned: Buffer[] = [];

function readLocal({ descriptor }: InFile, key: Buffer): Buffer | undefined {
  const scan = scanTable(descriptor, "local", key);
  if (!scan.next() || !scan.key.equals(key)) return undefined;
  return verifiedValue(undefined, "local", key, scan.stored(), false);
}

function verify(request: VerifyRequest): { bytes: number; next: string | undefined } {
  const { descriptor, isCompressed, lo, bytesMax } = request;
  if (isCompressed) decompressor ??= new Decompressor((key) => readLocal(request, key));
  // Verify the dictionaries' rows too. Dictionaries are used from memory, so nothing else would
  // notice their corruption on disk.
  if (isCompressed && lo === "") {
    const scan = scanTable(descriptor, "local", NOTHING);
    while (scan.next()) checkRecord("local", scan.key, scan.stored());
  }
  const { bytes, next } = verifyFile(descriptor, Buffer.from(lo, "latin1"), bytesMax, decompressor);
  return { bytes, next: next?.latin1Slice() };
}

/**
 * Compresses the records in a batch of encoded write operations. Returns the batch, followed by a
 * put operation for each compression dictionary that was built along the way.
 */
function compress(request: InFile & { readonly operations: Uint8Array }): Uint8Array {
  compressor ??= new Compressor({
    get: (key) => readLocal(request, key),
    put: (key, value) => void learned.push(putOperation("local", key, withChecksum(key, value))),
  });
  const { buffer, byteOffset, length } = request.operations;
  const bytes = Buffer.from(buffer, byteOffset, length);
  // Write the output into the input buffer. No row grows, so unread input is never overwritten.
  let written = 0;
  for (let at = 0; at < length;) {
    const { table, isDelete, valueAt, end } = readOperation(bytes, at);
    const stored = bytes.subarray(valueAt, end);
    const row = table === KEY_TABLE && !isDelete ? compressor.compress(stored) : stored;
    if (row !== stored) bytes.writeUInt32LE(row.length - CHECKSUM_BYTES, at);
    written += bytes.copy(bytes, written, at, valueAt);
    written += row.copy(bytes, written);
    at = end;
  }
  return Buffer.concat([bytes.subarray(0, written), ...learned.splice(0)]);
}

const methods = { prepare: prepareStore, rewrite: rewriteStore, verify, compress };
export type StoreMethods = typeof methods;

serveCalls(methods, () => {
  decompressor?.close();
  compressor?.close();
});
