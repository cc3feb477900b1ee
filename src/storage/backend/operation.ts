/**
 * A put or a delete, as a batch holds it until it is committed.
 *
 * Format: value length u32 LE (0xffffffff = delete) | key length u16 LE | table u8 | flags u8 |
 *   key | value | checksum u32 LE.
 */
import { CHECKSUM_BYTES } from "./record-checksum.ts";
import { TABLE_NAMES, type Table } from "./types.ts";

export const OPERATION_HEADER_BYTES = 8;
export const DELETE_MARK = 0xffffffff;
/** Marks a put whose key is greater than every key put into the table before. */
export const FLAG_APPEND = 1;

export interface Operation {
  /** The table's position in TABLE_NAMES. */
  readonly table: number;
  readonly isDelete: boolean;
  readonly isAppended: boolean;
  readonly keyAt: number;
  /** The offset of the value. The value and its checksum extend from here to `end`. */
  readonly valueAt: number;
  readonly end: number;
}

export function readOperation(bytes: Buffer, at: number): Operation {
  const marker = bytes.readUInt32LE(at);
  const isDelete = marker === DELETE_MARK;
  const keyAt = at + OPERATION_HEADER_BYTES;
  const valueAt = keyAt + bytes.readUInt16LE(at + 4);
  const end = valueAt + (isDelete ? 0 : marker) + CHECKSUM_BYTES;
  const table = bytes[at + 6] as number;
  return { table, isDelete, isAppended: bytes[at + 7] === FLAG_APPEND, keyAt, valueAt, end };
}

/** Encodes a put operation. `stored` is the value followed by its checksum. */
export function putOperation(table: Table, key: Buffer, stored: Buffer): Buffer {
  const header = Buffer.alloc(OPERATION_HEADER_BYTES);
  header.writeUInt32LE(stored.length - CHECKSUM_BYTES, 0);
  header.writeUInt16LE(key.length, 4);
  header[6] = TABLE_NAMES.indexOf(table);
  return Buffer.concat([header, key, stored]);
}
