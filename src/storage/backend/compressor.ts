/**
 * Compresses the rows of table `key` as they are written, and builds dictionaries from them.
 *
 * Values are sampled at even byte intervals. After each "window" (a set amount of written bytes),
 * half of the samples form a candidate dictionary. The other half is used to test whether it
 * compresses better than the current dictionary.
 */
import {
  COMPRESSED_VALUE_BYTES_MAX,
  DICTIONARIES_MAX,
  dictionaryKey,
  HEADER_BYTES,
  writeHeader,
} from "./compressed-record.ts";
import { CHECKSUM_BYTES } from "./record-checksum.ts";
import { openZstd, type Zstd } from "./zstd.ts";

/**
 * The placeholder dictionary (ID 0), used until a real one has been built. All later dictionaries
 * also begin with this byte.
 */
const FIRST_DICTIONARY = Buffer.of(0);
const DICTIONARY_BYTES = 112 * 1024;
const VALUE_BYTES_MIN = 64;
/** A value is stored compressed only if it shrinks to at most this fraction of its size. */
const SIZE_SHARE_MAX = 7 / 8;
/**
 * Bytes written between attempts to build a dictionary. The amount grows fourfold each time, so a
 * new store gets a dictionary early and a large store samples rarely.
 */
const WINDOW_BYTES = { first: 256 * 1024, max: 256 * 1024 * 1024 };
const SAMPLES_PER_WINDOW = 512;
const SAMPLE_BYTES_MAX = 16 * 1024;
/** A new dictionary is adopted if it shrinks the samples to this share of their current size. */
const ADOPTED_SHARE_MAX = 0.9;
const SCRATCH_BYTES = 256 * 1024;

/**
 * Access to table `local`, where the dictionaries are stored. A dictionary is written in the same
 * transaction as the rows that use it.
 */
export interface DictionaryTable {
  get(key: Buffer): Buffer | undefined;
  put(key: Buffer, dictionary: Buffer): void;
}

/** Compresses the rows of one store file. Must be closed after use. */
export class Compressor {
  readonly #table: DictionaryTable;
  readonly #scratch = Buffer.allocUnsafeSlow(SCRATCH_BYTES);
  #id = 0;
  #zstd: Zstd;
  #samples: Buffer[] = [];
  #windowBytes = WINDOW_BYTES.first;
  #seenBytes = 0;
  #nextSampleAt = 0;

  /** Loads the store's newest dictionary, or writes dictionary 0 if the store has none. */
  constructor(table: DictionaryTable) {
    this.#table = table;
    while (table.get(dictionaryKey(this.#id + 1)) !== undefined) this.#id += 1;
    const newest = table.get(dictionaryKey(this.#id));
    if (newest === undefined) table.put(dictionaryKey(0), FIRST_DICTIONARY);
    this.#zstd = openZstd(newest ?? FIRST_DICTIONARY);
  }

  /** Takes a value with its checksum, and returns the row to store, valid until the next call. */
  compress(stored: Buffer): Buffer {
    const size = stored.length - CHECKSUM_BYTES;
    if (size < VALUE_BYTES_MIN || size > COMPRESSED_VALUE_BYTES_MAX) return stored;
    const value = stored.subarray(0, size);
    this.#learn(value);
    const row = stored.length <= SCRATCH_BYTES ? this.#scratch : Buffer.allocUnsafeSlow(size);
    const frame = row.subarray(HEADER_BYTES, Math.floor(size * SIZE_SHARE_MAX));
    const frameBytes = this.#zstd.compress(value, frame);
    if (frameBytes === undefined) return stored;
    writeHeader(row, this.#id, size);
    return row.subarray(0, row.writeUInt32LE(stored.readUInt32LE(size), HEADER_BYTES + frameBytes));
  }

  close(): void {
    this.#zstd.close();
  }

  #learn(value: Buffer): void {
    if (this.#id + 1 === DICTIONARIES_MAX) return;
    this.#seenBytes += value.length;
    if (this.#seenBytes < this.#nextSampleAt) return;
    const strideBytes = this.#windowBytes / SAMPLES_PER_WINDOW;
    this.#nextSampleAt = (Math.floor(this.#seenBytes / strideBytes) + 1) * strideBytes;
    this.#samples.push(Buffer.from(value.subarray(0, SAMPLE_BYTES_MAX)));
    if (this.#seenBytes < this.#windowBytes) return;
    this.#adoptIfBetter(this.#samples);
    this.#samples = [];
    this.#seenBytes = 0;
    this.#nextSampleAt = 0;
    this.#windowBytes = Math.min(4 * this.#windowBytes, WINDOW_BYTES.max);
  }

  #adoptIfBetter(samples: readonly Buffer[]): void {
    // Split the samples by a hash of their position. If two kinds of values alternate, an odd/even
    // split would leave one kind out of the dictionary.
    const isTest = (at: number): boolean => Math.imul(at, 0x9e3779b1) < 0;
    const tests = samples.filter((_, at) => isTest(at));
    const dictionary = dictionaryOf(samples.filter((_, at) => !isTest(at)));
    const candidate = openZstd(dictionary);
    const sizeWith = (zstd: Zstd): number =>
      sum(tests.map((test) => zstd.compress(test, this.#scratch) ?? test.length));
    if (sizeWith(candidate) >= sizeWith(this.#zstd) * ADOPTED_SHARE_MAX) return candidate.close();
    this.#zstd.close();
    this.#zstd = candidate;
    this.#id += 1;
    this.#table.put(dictionaryKey(this.#id), dictionary);
  }
}

/** Joins as many samples as fit, taken evenly from the whole list. */
function dictionaryOf(samples: readonly Buffer[]): Buffer {
  const share = DICTIONARY_BYTES / sum(samples.map(({ length }) => length));
  const taken = samples.filter((_, at) => Math.floor((at + 1) * share) > Math.floor(at * share));
  return Buffer.concat([FIRST_DICTIONARY, ...taken]).subarray(0, DICTIONARY_BYTES);
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
