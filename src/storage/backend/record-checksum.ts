/**
 * The checksum stored after each value, 4 bytes little-endian. It covers the key, the value and the
 * boundary between them.
 */
import { xxh32 } from "#base";
import { CorruptRecord } from "./errors.ts";
import type { Table } from "./types.ts";

export const CHECKSUM_BYTES = 4;

export function recordChecksum(key: Uint8Array, value: Uint8Array, valueBytes: number): number {
  return xxh32(xxh32(key.length, key), value, 0, valueBytes);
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

/** Throws CorruptRecord if the checksum after the value in `stored` does not match. */
export function checkRecord(
  table: Table,
  key: Buffer,
  stored: Uint8Array,
  valueBytes: number,
): void {
  const at = valueBytes;
  const wanted =
    ((stored[at] as number) |
      ((stored[at + 1] as number) << 8) |
      ((stored[at + 2] as number) << 16) |
      ((stored[at + 3] as number) << 24)) >>>
    0;
  const found = recordChecksum(key, stored, valueBytes);
  if (found === wanted) return;
  throw new CorruptRecord(table, Buffer.from(key), found, wanted);
}

/** Verifies `stored` and returns a view of it without the checksum. Throws CorruptRecord. */
export function checkedValue(table: Table, key: Buffer, stored: Buffer): Buffer {
  const valueBytes = stored.length - CHECKSUM_BYTES;
  if (valueBytes < 0) throw new CorruptRecord(table, key, 0, 0);
  checkRecord(table, key, stored, valueBytes);
  return stored.subarray(0, valueBytes);
}
