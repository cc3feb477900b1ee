/**
 * Writes records into one growing buffer, so that a batch is one disk write.
 *
 * Entries are encoded in place, without allocation. The CRC precedes the data and is a varint of 1
 * to 5 bytes, so its length is not known in advance. The data is written assuming a 5-byte CRC, and
 * is moved in the 1 case in 16 where the CRC is shorter.
 */
import { assert, ByteWriter, crc32c, sizeOfUint } from "#base";
import { encodeEntry, type Entry, sizeEntry } from "#wire";
import { FRAME_BYTES, RecordType } from "./record.ts";

/** A record's header bytes: 2 for the type, 6 for a 5-byte CRC with its tag, 1 for the data tag. */
const FIELD_BYTES = 9;
/** Maximum frame overhead: length word, fields, data length and padding. */
const OVERHEAD_BYTES_MAX = FRAME_BYTES + FIELD_BYTES + 6 + 7;
const START_BYTES = 256 * 1024;

export class RecordBuffer {
  readonly #writer = new ByteWriter(START_BYTES);

  /** Bytes written so far: whole frames. */
  get length(): number {
    return this.#writer.length;
  }

  /** The encoded bytes. Valid until the next `add` or `clear`. */
  get written(): Buffer {
    return this.#writer.view();
  }

  clear(): void {
    this.#writer.reset();
  }

  /** Adds an entry record and returns the new running CRC. */
  addEntry(crcBefore: number, entry: Entry): number {
    const writer = this.#writer;
    const entryBytes = sizeEntry(entry);
    writer.ensure(entryBytes + OVERHEAD_BYTES_MAX);
    const start = writer.length;
    const lo = start + FRAME_BYTES + FIELD_BYTES + sizeOfUint(entryBytes);
    writer.length = lo;
    encodeEntry(writer, entry);
    assert(writer.length === lo + entryBytes, "an encoded entry must have its computed size");
    return this.#frame(RecordType.ENTRY, crcBefore, start, lo);
  }

  /** Adds a record of any type except entry and CRC, and returns the new running CRC. */
  addRecord(type: number, crcBefore: number, data: Uint8Array): number {
    const writer = this.#writer;
    writer.ensure(data.length + OVERHEAD_BYTES_MAX);
    const start = writer.length;
    const lo = start + FRAME_BYTES + FIELD_BYTES + sizeOfUint(data.length);
    writer.length = lo;
    writer.raw(data);
    return this.#frame(type, crcBefore, start, lo);
  }

  /** Adds a segment's first record, which holds only the running CRC. */
  addCrc(crc: number): void {
    const writer = this.#writer;
    writer.ensure(OVERHEAD_BYTES_MAX);
    const start = writer.length;
    writer.length += FRAME_BYTES;
    this.#head(RecordType.CRC, crc);
    this.#seal(start);
  }

  /**
   * Adds the header and padding around the record data that has been written from `lo` on. The
   * space before `lo` fits a header with a 5-byte CRC, so the data is moved if the CRC is shorter.
   */
  #frame(type: number, crcBefore: number, start: number, lo: number): number {
    const writer = this.#writer;
    const hi = writer.length;
    const crc = crc32c(crcBefore, writer.buffer, lo, hi);
    writer.length = start + FRAME_BYTES;
    this.#head(type, crc);
    writer.byte(0x1a);
    writer.uint(hi - lo);
    if (writer.length !== lo) writer.buffer.copyWithin(writer.length, lo, hi);
    writer.length += hi - lo;
    this.#seal(start);
    return crc;
  }

  #head(type: number, crc: number): void {
    this.#writer.byte(0x08);
    this.#writer.byte(type);
    this.#writer.byte(0x10);
    this.#writer.uint(crc);
  }

  /** Ends the frame that starts at `start`: padding and length word. */
  #seal(start: number): void {
    const writer = this.#writer;
    const recordBytes = writer.length - start - FRAME_BYTES;
    const padding = (8 - (recordBytes % 8)) % 8;
    for (let count = padding; count > 0; count -= 1) writer.byte(0);
    writer.buffer.writeUInt32LE(recordBytes, start);
    writer.buffer.writeUInt32LE(padding === 0 ? 0 : (0x80 | padding) * 0x100_0000, start + 4);
  }
}
