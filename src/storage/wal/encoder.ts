/**
 * Writes records into one growing buffer, so that a batch is one disk write.
 *
 * Entries are encoded in place, without allocation. The CRC precedes the data and is a varint of 1
 * to 5 bytes, so its length is not known in advance. The data is written assuming a 5-byte CRC, and
 * is moved in the 1 case in 16 where the CRC is shorter.
 *
 * Ownership: the data of a large entry is not copied, and must not change until `clear`.
 */
import { assert, ATTACHED_BYTES_MIN, Attachments, ByteWriter, crc32c, sizeOfUint } from "#base";
import { encodeEntry, encodeEntryHead, type Entry, sizeEntry } from "#wire";
import { FRAME_BYTES, RecordType } from "./record.ts";

/** A record's header bytes: 2 for the type, 6 for a 5-byte CRC with its tag, 1 for the data tag. */
const FIELD_BYTES = 9;
/** Maximum frame overhead: length word, fields, data length and padding. */
const OVERHEAD_BYTES_MAX = FRAME_BYTES + FIELD_BYTES + 6 + 7;
const START_BYTES = 256 * 1024;
const NOTHING: Buffer = Buffer.alloc(0);

export class RecordBuffer {
  readonly #writer = new ByteWriter(START_BYTES);
  readonly #attachments = new Attachments();

  /** Bytes written so far: whole frames. */
  get length(): number {
    return this.#writer.length + this.#attachments.bytes;
  }

  /** The encoded bytes, in order. Valid until the next `add` or `clear`. */
  get parts(): Buffer[] {
    return this.#attachments.within(this.#writer.view());
  }

  /** Like `parts`, but joined. */
  get written(): Buffer {
    return this.#attachments.bytes === 0 ? this.#writer.view() : Buffer.concat(this.parts);
  }

  clear(): void {
    this.#writer.reset();
    this.#attachments.clear();
  }

  /** Adds an entry record and returns the new running CRC. */
  addEntry(crcBefore: number, entry: Entry): number {
    const writer = this.#writer;
    const entryBytes = sizeEntry(entry);
    const attached = entry.data.length >= ATTACHED_BYTES_MIN ? entry.data : NOTHING;
    const ownBytes = entryBytes - attached.length;
    writer.ensure(ownBytes + OVERHEAD_BYTES_MAX);
    const start = writer.length;
    const lo = start + FRAME_BYTES + FIELD_BYTES + sizeOfUint(entryBytes);
    writer.length = lo;
    if (attached === NOTHING) encodeEntry(writer, entry);
    else encodeEntryHead(writer, entry);
    assert(writer.length === lo + ownBytes, "an encoded entry must have its computed size");
    return this.#frame(RecordType.ENTRY, crcBefore, start, lo, attached);
  }

  /** Adds a record of any type except entry and CRC, and returns the new running CRC. */
  addRecord(type: number, crcBefore: number, data: Uint8Array): number {
    const writer = this.#writer;
    writer.ensure(data.length + OVERHEAD_BYTES_MAX);
    const start = writer.length;
    const lo = start + FRAME_BYTES + FIELD_BYTES + sizeOfUint(data.length);
    writer.length = lo;
    writer.raw(data);
    return this.#frame(type, crcBefore, start, lo, NOTHING);
  }

  /** Adds a segment's first record, which holds only the running CRC. */
  addCrc(crc: number): void {
    const writer = this.#writer;
    writer.ensure(OVERHEAD_BYTES_MAX);
    const start = writer.length;
    writer.length += FRAME_BYTES;
    this.#head(RecordType.CRC, crc);
    this.#seal(start, 0);
  }

  /**
   * Adds the header and padding around a record's data: what has been written from `lo` on, and
   * then `attached`. The space before `lo` fits a header with a 5-byte CRC, so the written data is
   * moved if the CRC is shorter.
   */
  #frame(type: number, crcBefore: number, start: number, lo: number, attached: Buffer): number {
    const writer = this.#writer;
    const hi = writer.length;
    let crc = crc32c(crcBefore, writer.buffer, lo, hi);
    if (attached !== NOTHING) crc = crc32c(crc, attached);
    writer.length = start + FRAME_BYTES;
    this.#head(type, crc);
    writer.byte(0x1a);
    writer.uint(hi - lo + attached.length);
    if (writer.length !== lo) writer.buffer.copyWithin(writer.length, lo, hi);
    writer.length += hi - lo;
    if (attached !== NOTHING) this.#attachments.add(writer.length, attached);
    this.#seal(start, attached.length);
    return crc;
  }

  #head(type: number, crc: number): void {
    this.#writer.byte(0x08);
    this.#writer.byte(type);
    this.#writer.byte(0x10);
    this.#writer.uint(crc);
  }

  /** Ends the frame that starts at `start`: padding and length word. */
  #seal(start: number, attachedBytes: number): void {
    const writer = this.#writer;
    const recordBytes = writer.length - start - FRAME_BYTES + attachedBytes;
    const padding = (8 - (recordBytes % 8)) % 8;
    for (let count = padding; count > 0; count -= 1) writer.byte(0);
    writer.buffer.writeUInt32LE(recordBytes, start);
    writer.buffer.writeUInt32LE(padding === 0 ? 0 : (0x80 | padding) * 0x100_0000, start + 4);
  }
}
