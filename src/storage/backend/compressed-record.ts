/**
 * Compressed rows of table `key` (docs/internals/storage.md), and how they are read.
 *
 * Format: 0 | dictionary ID u8 | size of the value u32 LE | XOR of the size's bytes | zstd frame |
 *   checksum. The checksum is that of the uncompressed row, so it also covers the dictionary and
 *   the decompression. An uncompressed record is a protobuf message, which never begins with 0.
 * Format: the dictionaries are rows of table `local`. A store may hold compressed rows if and only
 *   if it has dictionary 0.
 */
import { DamagedTable } from "./errors.ts";
import { CHECKSUM_BYTES, checkRecord, type Stored } from "./record-checksum.ts";
import { openZstd, type Zstd } from "./zstd.ts";

export const HEADER_BYTES = 7;
/** Larger values are not compressed. This bounds what a corrupt header can make a read allocate. */
export const COMPRESSED_VALUE_BYTES_MAX = 64 * 1024 * 1024;
export const DICTIONARIES_MAX = 64;

const DICTIONARY_PREFIX = "dictionary-";
/**
 * This key in table `local` marks a store of format 2 in which some records were written without
 * compression. It shares the dictionaries' prefix, so every release treats it like a dictionary: it
 * is kept with the records, and removed by defragmentation.
 */
export const PARTLY_COMPRESSED_KEY = Buffer.from(`${DICTIONARY_PREFIX}not-applied`, "latin1");
const SCRATCH_BYTES = 256 * 1024;

export function dictionaryKey(id: number): Buffer {
  return Buffer.from(`${DICTIONARY_PREFIX}${id}`, "latin1");
}

/** Whether a key of table `local` holds a dictionary. Such rows must be kept with the records. */
export function isDictionaryKey(key: Buffer): boolean {
  return key.latin1Slice().startsWith(DICTIONARY_PREFIX);
}

/** Whether a row of a format 2 store is compressed. */
export function isCompressed({ bytes, at, size }: Stored): boolean {
  return bytes[at] === 0 && size > HEADER_BYTES + CHECKSUM_BYTES;
}

/** Writes the header of a compressed row. */
export function writeHeader(row: Buffer, dictionary: number, size: number): void {
  row[0] = 0;
  row[1] = dictionary;
  row.writeUInt32LE(size, 2);
  row[6] = parityOf(size);
}

/**
 * Reads the value's size from the header, or throws DamagedTable. The size has its own parity check
 * because quotas use it without verifying the value.
 */
export function uncompressedBytes(key: Buffer, stored: Uint8Array): number {
  const byte = (at: number): number => stored[at] as number;
  const size = (byte(2) | (byte(3) << 8) | (byte(4) << 16) | (byte(5) << 24)) >>> 0;
  if (size <= COMPRESSED_VALUE_BYTES_MAX && byte(6) === parityOf(size)) return size;
  throw damaged(key, `has an invalid size of ${size}`);
}

function parityOf(size: number): number {
  return (size ^ (size >>> 8) ^ (size >>> 16) ^ (size >>> 24)) & 0xff;
}

/** Reads the compressed rows of one store file. Must be closed. */
export class Decompressor {
  readonly #readDictionary: (key: Buffer) => Buffer | undefined;
  readonly #dictionaries: (Zstd | undefined)[] = [];
  #scratch: Buffer | undefined;

  /**
   * `readDictionary` reads a row of table `local`. It is allowed to overwrite the buffer of the row
   * that is being decompressed.
   */
  constructor(readDictionary: (key: Buffer) => Buffer | undefined) {
    this.#readDictionary = readDictionary;
  }

  /**
   * Returns the verified value. If `isBorrowed`, the next call may overwrite it. Throws
   * CorruptRecord and DamagedTable.
   */
  value(key: Buffer, row: Buffer, isBorrowed = false): Buffer {
    const id = row[1] as number;
    let zstd = this.#dictionaries[id];
    const stored = zstd === undefined ? Buffer.from(row) : row;
    if (zstd === undefined) {
      const dictionary = this.#readDictionary(dictionaryKey(id));
      if (dictionary === undefined) throw damaged(key, `needs dictionary ${id}, which is missing`);
      zstd = this.#dictionaries[id] = openZstd(dictionary);
    }
    const size = uncompressedBytes(key, stored);
    const target = this.#target(size + CHECKSUM_BYTES, isBorrowed);
    const value = target.subarray(0, size);
    const frameEnd = stored.length - CHECKSUM_BYTES;
    if (!zstd.decompress(stored.subarray(HEADER_BYTES, frameEnd), value)) {
      throw damaged(key, "cannot be decompressed");
    }
    for (let at = 0; at < CHECKSUM_BYTES; at += 1) {
      target[size + at] = stored[frameEnd + at] as number;
    }
    checkRecord("key", key, { bytes: target, at: 0, size: size + CHECKSUM_BYTES });
    return value;
  }

  /** Returns the decompressed value followed by its checksum. The next call may overwrite it. */
  uncompressedRow(key: Buffer, row: Buffer): Buffer {
    const { buffer, byteOffset, length } = this.value(key, row, true);
    return Buffer.from(buffer, byteOffset, length + CHECKSUM_BYTES);
  }

  #target(bytes: number, isBorrowed: boolean): Buffer {
    if (!isBorrowed || bytes > SCRATCH_BYTES) return Buffer.allocUnsafe(bytes);
    return (this.#scratch ??= Buffer.allocUnsafeSlow(SCRATCH_BYTES));
  }

  close(): void {
    for (const zstd of this.#dictionaries.splice(0)) zstd?.close();
  }
}

function damaged(key: Buffer, what: string): DamagedTable {
  return new DamagedTable("key", `the compressed record ${key.toString("hex")} ${what}`);
}
