/**
 * A growable buffer that writes protobuf's wire format and fixed-width integers, front to back.
 *
 * Designed for reuse: `reset`, write, then `view` (borrowed) or `take` (owned). A writer that grew
 * large shrinks at the next `reset`, so one large message does not retain memory forever.
 *
 * Ownership: a view is valid until the next write or reset. Arguments are copied, never retained.
 * Errors: RangeError when a message would pass 2 GiB (callers bound messages long before).
 */
import { writeUint64Be } from "./uint64.ts";

const TWO_32 = 0x1_0000_0000;
const TWO_63 = 2 ** 63;
const TWO_64 = 2 ** 64;
/** gRPC's own size limit for one message (FR-02). */
const WRITER_BYTES_MAX = 0x7fff_ffff;
/** A writer whose buffer has grown beyond this shrinks to its initial size on `reset`. */
const RETAIN_BYTES_MAX = 1024 * 1024;

/** Space for the few fields that follow a large one, so that the buffer need not grow again. */
const SLACK_BYTES = 1024;

const scratch64 = new BigUint64Array(1);
const scratch32 = new Int32Array(scratch64.buffer);

export class ByteWriter {
  buffer: Buffer;
  /** Bytes written since the last reset; also the position of the next byte. */
  length = 0;
  readonly #initial: Buffer;

  constructor(capacity = 4096) {
    this.#initial = Buffer.allocUnsafeSlow(capacity);
    this.buffer = this.#initial;
  }

  reset(): void {
    this.length = 0;
    if (this.buffer.length > RETAIN_BYTES_MAX) this.buffer = this.#initial;
  }

  /** The bytes written so far, as a view that later writes may change. */
  view(): Buffer {
    return this.buffer.subarray(0, this.length);
  }

  /**
   * Returns what was written, for the caller to own, and resets the writer. A buffer that has grown
   * to fit is handed over. Any other is copied, so that few bytes never keep many alive.
   */
  take(): Buffer {
    if (this.buffer !== this.#initial && this.length * 8 >= this.buffer.length * 7) {
      const written = this.view();
      this.buffer = this.#initial;
      this.length = 0;
      return written;
    }
    const copy = Buffer.allocUnsafe(this.length);
    this.buffer.copy(copy, 0, 0, this.length);
    this.reset();
    return copy;
  }

  /** Makes space for `count` more bytes. */
  ensure(count: number): void {
    if (this.length + count > this.buffer.length) this.#grow(count);
  }

  byte(value: number): void {
    if (this.length === this.buffer.length) this.#grow(1);
    this.buffer[this.length++] = value;
  }

  /** Writes a non-negative integer as a varint. Values from 2^64 up are written as 2^64 - 1. */
  uint(value: number): void {
    this.ensure(10);
    if (value < 0x80) {
      this.buffer[this.length++] = value;
    } else if (value < TWO_32) {
      this.#varint32(value);
    } else if (value < TWO_64) {
      this.#varint64(value | 0, (value / TWO_32) | 0);
    } else {
      this.#varint64(-1, -1);
    }
  }

  /** An int64 varint. Negative values take ten bytes; values outside int64 are clamped. */
  int(value: number): void {
    if (value >= 0) {
      if (value < TWO_63) this.uint(value);
      else this.varint64(-1, 0x7fff_ffff);
    } else if (value >= -TWO_63) {
      this.varint64(value | 0, Math.floor(value / TWO_32) | 0);
    } else {
      this.varint64(0, 0x8000_0000 | 0);
    }
  }

  bool(value: boolean): void {
    this.byte(value ? 1 : 0);
  }

  /** The low 64 bits of `value` as a varint: for uint64 and int64 alike. */
  big(value: bigint): void {
    scratch64[0] = value;
    this.varint64(scratch32[0] as number, scratch32[1] as number);
  }

  /** Writes a 64-bit varint from its two halves. Only the low 32 bits of each half are used. */
  varint64(lo: number, hi: number): void {
    this.ensure(10);
    if (hi === 0) this.#varint32(lo);
    else this.#varint64(lo, hi);
  }

  #varint32(value: number): void {
    const buffer = this.buffer;
    let rest = value >>> 0;
    let at = this.length;
    while (rest > 0x7f) {
      buffer[at++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    buffer[at++] = rest;
    this.length = at;
  }

  #varint64(lo: number, hi: number): void {
    const buffer = this.buffer;
    let low = lo >>> 0;
    let high = hi >>> 0;
    let at = this.length;
    while (high > 0) {
      buffer[at++] = (low & 0x7f) | 0x80;
      low = ((low >>> 7) | (high << 25)) >>> 0;
      high >>>= 7;
    }
    while (low > 0x7f) {
      buffer[at++] = (low & 0x7f) | 0x80;
      low >>>= 7;
    }
    buffer[at++] = low;
    this.length = at;
  }

  /** Writes the bytes without a length prefix. */
  raw(bytes: Uint8Array): void {
    const count = bytes.length;
    if (this.length + count > this.buffer.length) this.#grow(count);
    this.buffer.set(bytes, this.length);
    this.length += count;
  }

  /** Writes a length prefix, then the bytes. */
  bytes(bytes: Uint8Array): void {
    const count = bytes.length;
    this.ensure(count + 5);
    this.uint(count);
    if (count > 0) this.buffer.set(bytes, this.length);
    this.length += count;
  }

  /** Writes a length prefix, then the string as latin1, one byte per character. */
  latin1(text: string): void {
    const count = text.length;
    this.ensure(count + 5);
    this.uint(count);
    if (count > 0) this.buffer.latin1Write(text, this.length, count);
    this.length += count;
  }

  /** Writes a length prefix, then the string as UTF-8. */
  utf8(text: string): void {
    const count = Buffer.byteLength(text, "utf8");
    this.ensure(count + 5);
    this.uint(count);
    if (count > 0) this.buffer.utf8Write(text, this.length, count);
    this.length += count;
  }

  fixed32(value: number): void {
    this.ensure(4);
    this.length = this.buffer.writeUInt32LE(value >>> 0, this.length);
  }

  fixed32Be(value: number): void {
    this.ensure(4);
    this.length = this.buffer.writeUInt32BE(value >>> 0, this.length);
  }

  fixed64Be(value: bigint): void {
    this.ensure(8);
    this.length = writeUint64Be(this.buffer, value, this.length);
  }

  /**
   * Starts a message whose length is not known yet. Pass the result to `endMessage`, which fills in
   * the length. Only one byte is reserved for the length, so a body of 128 bytes or more has to be
   * moved. Encoders on hot paths avoid that by computing sizes in advance.
   */
  beginMessage(): number {
    this.byte(0);
    return this.length;
  }

  endMessage(mark: number): void {
    const size = this.length - mark;
    if (size < 0x80) {
      this.buffer[mark - 1] = size;
      return;
    }
    const shift = sizeOfUint(size) - 1;
    this.ensure(shift);
    this.buffer.copyWithin(mark + shift, mark, this.length);
    const end = this.length + shift;
    this.length = mark - 1;
    this.#varint32(size);
    this.length = end;
  }

  #grow(count: number): void {
    const wanted = this.length + count;
    if (wanted > WRITER_BYTES_MAX) throw new RangeError("writer: message larger than 2 GiB");
    // Growing to fit takes linear time too, if the new bytes outweigh those that must be copied.
    const capacity =
      count >= this.length ? wanted + SLACK_BYTES : Math.max(wanted, 2 * this.buffer.length);
    const larger = Buffer.allocUnsafeSlow(Math.min(WRITER_BYTES_MAX, capacity));
    this.buffer.copy(larger, 0, 0, this.length);
    this.buffer = larger;
  }
}

/** Bytes that `ByteWriter.uint` writes. */
export function sizeOfUint(value: number): number {
  // Avoid branches below 2^32. V8 would deoptimize this code each time that a growing value, such
  // as the log index, first reached another branch.
  if (value < TWO_32) return ((38 - Math.clz32(value | 1)) / 7) | 0;
  if (value < 0x8_0000_0000) return 5;
  if (value < 0x400_0000_0000) return 6;
  if (value < 0x2_0000_0000_0000) return 7;
  if (value < 2 ** 56) return 8;
  return value < TWO_63 ? 9 : 10;
}

/** Bytes that `ByteWriter.int` writes. */
export function sizeOfInt(value: number): number {
  if (value < 0) return 10;
  return value < TWO_63 ? sizeOfUint(value) : 9;
}

/** Bytes that `ByteWriter.big` writes. */
export function sizeOfBig(value: bigint): number {
  scratch64[0] = value;
  const hi = (scratch32[1] as number) >>> 0;
  if (hi === 0) return sizeOfUint((scratch32[0] as number) >>> 0);
  if (hi < 2 ** 3) return 5;
  if (hi < 2 ** 10) return 6;
  if (hi < 2 ** 17) return 7;
  if (hi < 2 ** 24) return 8;
  return hi < 2 ** 31 ? 9 : 10;
}

/** Bytes of a length-delimited value of `count` bytes, its length included. */
export function sizeOfBytes(count: number): number {
  return sizeOfUint(count) + count;
}
