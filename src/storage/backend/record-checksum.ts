/**
 * The checksum stored after each value, 4 bytes little-endian. It covers the key, the value and the
 * boundary between them.
 */
import { xxh32 } from "#base";
import { CorruptRecord } from "./errors.ts";
import type { Table } from "./types.ts";

export const CHECKSUM_BYTES = 4;

export function recordChecksum(
  key: Uint8Array,
  value: Uint8Array,
  valueBytes: number,
  at = 0,
): number {
  return xxh32(xxh32(key.length, key), value, at, at + valueBytes);
}

/** A copy of the value, followed by its checksum. */
export function withChecksum(key: Buffer, value: Buffer): Buffer {
  const stored = Buffer.allocUnsafe(value.length + CHECKSUM_BYTES);
  stored.writeUInt32LE(recordChecksum(key, value, value.length), value.copy(stored));
  return stored;
}

/** `recordChecksum` of a contiguous row: key at [keyAt, valueAt), value at [valueAt, end). */
export function rowChecksum(row: Uint8Array, keyAt: number, valueAt: number, end: number): number {
  return xxh32(xxh32(valueAt - keyAt, row, keyAt, valueAt), row, valueAt, end);
}

/** A value as it is stored, followed by its checksum: the `size` bytes from `at` in `bytes`. */
export interface Stored {
  readonly bytes: Buffer;
  readonly at: number;
  readonly size: number;
}

export function storedOf(bytes: Buffer): Stored {
  return { bytes, at: 0, size: bytes.length };
}

export function bytesOf({ bytes, at, size }: Stored): Buffer {
  return bytes.subarray(at, at + size);
}

/** Returns the size of the value. Throws CorruptRecord if its checksum does not match. */
export function checkRecord(table: Table, key: Buffer, { bytes, at, size }: Stored): number {
  const valueBytes = size - CHECKSUM_BYTES;
  if (valueBytes < 0) throw new CorruptRecord(table, Buffer.from(key), 0, 0);
  const end = at + valueBytes;
  const wanted =
    (bytes[end] as number) |
    ((bytes[end + 1] as number) << 8) |
    ((bytes[end + 2] as number) << 16) |
    ((bytes[end + 3] as number) << 24);
  const found = recordChecksum(key, bytes, valueBytes, at);
  if ((found | 0) === wanted) return valueBytes;
  throw new CorruptRecord(table, Buffer.from(key), found, wanted >>> 0);
}

/** Verifies `stored` and returns a view of it without the checksum. Throws CorruptRecord. */
export function checkedValue(table: Table, key: Buffer, stored: Buffer): Buffer {
  return stored.subarray(0, checkRecord(table, key, storedOf(stored)));
}
