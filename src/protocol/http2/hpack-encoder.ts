/**
 * HPACK encoding (RFC 7541) of one direction of one connection.
 *
 * Nothing is evicted from the dynamic table: indexable fields are added while they fit, and an
 * entry's index changes only when newer entries are added. A repeated list (`PreparedHeaders`) thus
 * encodes to a few constant bytes until the table changes. When the peer changes the table size,
 * the table is cleared and refilled.
 */
import { staticFieldIndex, staticNameIndex, STATIC_TABLE } from "./hpack-static.ts";
import { huffmanEncode, huffmanLength } from "./huffman.ts";
import { HEADER_TABLE_BYTES } from "./limits.ts";

/** Shared encoding buffer. Each block is consumed before the next one is encoded. */
let scratch = Buffer.allocUnsafeSlow(4096);

/**
 * Header fields as alternating names and values. Names are lower case, and pseudo-header fields
 * come first.
 */
export type HeaderList = readonly string[];

/** Header fields to send: prepared for repeated use, or a one-off list. */
export type HeaderSource = PreparedHeaders | HeaderList;

/**
 * A list of header fields that one connection sends many times. The encoder adds the fields to the
 * HPACK dynamic table if they fit, and caches their encoding here.
 */
export class PreparedHeaders {
  readonly list: HeaderList;
  /** The cached encoding, valid while `epoch` equals the encoder's table version. */
  bytes: Uint8Array = new Uint8Array(0);
  epoch = -1;

  constructor(list: HeaderList) {
    this.list = list;
  }
}

export class HpackEncoder {
  /** Maps `name\0value` of each dynamic table entry to its insertion number, starting at 1. */
  readonly #entries = new Map<string, number>();
  #tableBytes = 0;
  #tableBytesMax = HEADER_TABLE_BYTES;
  /** Whether the next header block must start with a dynamic table size update. */
  #resizePending = false;
  /** Incremented on every table change. PreparedHeaders of an older epoch are re-encoded. */
  #epoch = 0;

  /** Applies the peer's SETTINGS_HEADER_TABLE_SIZE to the dynamic table. */
  setTableBytesMax(bytes: number): void {
    const wanted = Math.min(bytes, HEADER_TABLE_BYTES);
    if (wanted === this.#tableBytesMax) return;
    this.#tableBytesMax = wanted;
    this.#entries.clear();
    this.#tableBytes = 0;
    this.#resizePending = true;
    this.#epoch += 1;
  }

  /** Encodes frequently sent fields. The result is valid until the next call of any encoder. */
  encodePrepared(headers: PreparedHeaders): Uint8Array {
    if (headers.epoch === this.#epoch && !this.#resizePending) return headers.bytes;
    const epoch = this.#epoch;
    const isRepeatable = !this.#resizePending;
    const block = this.#encode(headers.list, true);
    // Cache the block only if it left the dynamic table unchanged; otherwise it cannot be resent.
    if (isRepeatable && epoch === this.#epoch) {
      headers.bytes = Uint8Array.prototype.slice.call(block);
      headers.epoch = epoch;
    }
    return block;
  }

  /**
   * Encodes one-off fields without adding them to the dynamic table. The result is valid until the
   * next call of any encoder.
   */
  encode(list: HeaderList): Uint8Array {
    return this.#encode(list, false);
  }

  /** Encodes the frequently sent `headers`, followed by the one-off fields in `rest`. */
  encodeWith(headers: PreparedHeaders, rest: HeaderList): Uint8Array {
    const prepared = Uint8Array.prototype.slice.call(this.encodePrepared(headers));
    const block = this.#encode(rest, false);
    return Buffer.concat([prepared, block]);
  }

  #encode(list: HeaderList, canIndex: boolean): Uint8Array {
    let bytesMax = 16;
    for (const text of list) bytesMax += text.length + 8;
    if (bytesMax > scratch.length) scratch = Buffer.allocUnsafeSlow(bytesMax);
    const into = scratch;
    let at = 0;
    if (this.#resizePending) {
      this.#resizePending = false;
      // Resize to 0 and back, so that the peer also clears its table.
      at = writeInteger(into, at, 0x20, 5, 0);
      at = writeInteger(into, at, 0x20, 5, this.#tableBytesMax);
    }
    for (let position = 0; position < list.length; position += 2) {
      at = this.#field(into, at, list[position] as string, list[position + 1] as string, canIndex);
    }
    return into.subarray(0, at);
  }

  #field(into: Buffer, start: number, name: string, value: string, canIndex: boolean): number {
    const exact = staticFieldIndex(name, value);
    if (exact !== 0) return writeInteger(into, start, 0x80, 7, exact);
    const key = `${name}\0${value}`;
    const entry = this.#entries.get(key);
    if (entry !== undefined) {
      const index = STATIC_TABLE.length + 1 + (this.#entries.size - entry);
      return writeInteger(into, start, 0x80, 7, index);
    }
    const sizeBytes = name.length + value.length + 32;
    const isIndexed = canIndex && this.#tableBytes + sizeBytes <= this.#tableBytesMax;
    const nameIndex = staticNameIndex(name);
    let at = isIndexed
      ? writeInteger(into, start, 0x40, 6, nameIndex)
      : writeInteger(into, start, 0x00, 4, nameIndex);
    if (nameIndex === 0) at = writeString(into, at, name);
    at = writeString(into, at, value);
    if (isIndexed) {
      this.#entries.set(key, this.#entries.size + 1);
      this.#tableBytes += sizeBytes;
      this.#epoch += 1;
    }
    return at;
  }
}

function writeInteger(
  into: Uint8Array,
  offset: number,
  pattern: number,
  prefixBits: number,
  value: number,
): number {
  const mask = (1 << prefixBits) - 1;
  if (value < mask) {
    into[offset] = pattern | value;
    return offset + 1;
  }
  into[offset] = pattern | mask;
  let rest = value - mask;
  let at = offset + 1;
  while (rest >= 0x80) {
    into[at] = (rest & 0x7f) | 0x80;
    rest >>>= 7;
    at += 1;
  }
  into[at] = rest;
  return at + 1;
}

function writeString(into: Buffer, offset: number, text: string): number {
  const coded = huffmanLength(text);
  if (coded < text.length) {
    return huffmanEncode(text, into, writeInteger(into, offset, 0x80, 7, coded));
  }
  const at = writeInteger(into, offset, 0x00, 7, text.length);
  into.latin1Write(text, at);
  return at + text.length;
}
