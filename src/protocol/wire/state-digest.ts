/**
 * Encoding of the state digest: a hash of a member's applied state at a log index. It is sent in
 * messages between members, appended to some log entries, and saved in the store (16 bytes). etcd
 * ignores it in all three places.
 */
import { ByteReader, type ByteWriter, copyShort, MalformedError } from "#base";

/**
 * A hash of a member's state at log index `index`. Members that applied the same entries with the
 * same effects have equal `a` and `b`.
 */
export interface StateDigest {
  readonly index: number;
  /** The two halves of the hash, each a signed 32-bit number. */
  readonly a: number;
  readonly b: number;
}

export const STATE_DIGEST_BYTES = 16;

/** Layout, little-endian: the log index (double), then the hash halves `a` and `b` (int32). */
export function encodeStateDigest(digest: StateDigest): Buffer {
  const bytes = Buffer.allocUnsafe(STATE_DIGEST_BYTES);
  writeDigest(bytes, 0, digest);
  return bytes;
}

/** Writes the digest at `at`, and returns the offset after it. */
function writeDigest(bytes: Buffer, at: number, { index, a, b }: StateDigest): number {
  bytes.writeDoubleLE(index, at);
  bytes.writeInt32LE(a, at + 8);
  return bytes.writeInt32LE(b, at + 12);
}

/** Decodes a state digest. Returns undefined if the bytes are not a valid digest. */
export function decodeStateDigest(bytes: Buffer | undefined): StateDigest | undefined {
  return bytes?.length === STATE_DIGEST_BYTES ? digestAt(bytes, 0) : undefined;
}

function digestAt(bytes: Buffer, at: number): StateDigest | undefined {
  const index = bytes.readDoubleLE(at);
  if (!Number.isSafeInteger(index) || index < 0) return undefined;
  return { index, a: bytes.readInt32LE(at + 8), b: bytes.readInt32LE(at + 12) };
}

/** Field 2003 of raftpb.Message and of InternalRaftRequest, length-delimited. */
export const STATE_DIGEST_TAG = (2003 << 3) | 2;
/** The bytes that precede a digest in an entry: the two-byte field tag and the length. */
const ENTRY_DIGEST_HEAD = Buffer.from([
  (STATE_DIGEST_TAG & 0x7f) | 0x80,
  STATE_DIGEST_TAG >>> 7,
  STATE_DIGEST_BYTES,
]);
export const ENTRY_DIGEST_BYTES = ENTRY_DIGEST_HEAD.length + STATE_DIGEST_BYTES;

/** Returns a new buffer: the data of a normal entry with the digest appended. */
export function withEntryDigest(data: Buffer, digest: StateDigest): Buffer {
  const withDigest = Buffer.allocUnsafe(data.length + ENTRY_DIGEST_BYTES);
  withDigest.set(data);
  copyShort(ENTRY_DIGEST_HEAD, withDigest, data.length);
  writeDigest(withDigest, data.length + ENTRY_DIGEST_HEAD.length, digest);
  return withDigest;
}

/** The digest appended to a normal entry, or undefined if it has none. */
export function readEntryDigest(data: Buffer): StateDigest | undefined {
  const at = data.length - ENTRY_DIGEST_BYTES;
  if (at < 0) return undefined;
  if (data[at] !== ENTRY_DIGEST_HEAD[0] || data[at + 1] !== ENTRY_DIGEST_HEAD[1]) return undefined;
  if (data[at + 2] !== STATE_DIGEST_BYTES || !isFieldAt(data, at)) return undefined;
  return digestAt(data, at + ENTRY_DIGEST_HEAD.length);
}

/**
 * Whether a top-level protobuf field starts at offset `at`. This keeps bytes inside a client's
 * value from being mistaken for a digest field.
 */
function isFieldAt(data: Buffer, at: number): boolean {
  const reader = new ByteReader(data, 0, data.length);
  try {
    while (reader.pos < at) reader.skip(reader.tag());
  } catch (error) {
    if (error instanceof MalformedError) return false;
    throw error;
  }
  return reader.pos === at;
}

export function fieldStateDigest(writer: ByteWriter, digest: StateDigest): void {
  writer.uint(STATE_DIGEST_TAG);
  writer.uint(STATE_DIGEST_BYTES);
  writer.ensure(STATE_DIGEST_BYTES);
  writer.length = writeDigest(writer.buffer, writer.length, digest);
}

export function readStateDigest(reader: ByteReader): StateDigest | undefined {
  const sizeBytes = reader.length();
  const at = reader.pos;
  reader.pos += sizeBytes;
  return sizeBytes === STATE_DIGEST_BYTES ? digestAt(reader.buffer, at) : undefined;
}
