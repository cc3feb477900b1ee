/**
 * Presents keys as a file system, in which each prefix that ends in the separator is a directory. A
 * directory is listed in pages of keys without values, skipping its subdirectories' contents.
 */
import type { Client, RangeResponse } from "#client";
import { readableText } from "./bytes.ts";
import { bytesFromLatin1, endOfPrefix, latin1FromBytes, quote } from "#base";

/** Keys per page. */
export const PAGE_KEYS = 256;
/**
 * Keys per page when their values are read too. It is small because each value may be 1.5 MiB by
 * default.
 */
const SIZED_KEYS = 64;

export interface LevelEntry {
  /** The key, or the directory's prefix including the separator. */
  readonly path: Buffer;
  /** The display name, relative to the directory that is being listed. */
  readonly name: string;
  readonly isDirectory: boolean;
}

/** Reads keys in order, all at one revision. */
export interface KeyReader {
  /** Keys in [from, to). An empty `to` is the end of all keys. */
  page(from: Buffer, to: Buffer, limit: number): Promise<KeyPage>;
  /** How many keys are in [from, to). */
  count(from: Buffer, to: Buffer): Promise<number>;
}

export interface SizeReader {
  /** Bytes of the keys and values in [from, to). Reads every value. */
  readonly bytes: (from: Buffer, to: Buffer) => Promise<number>;
}

export interface KeyPage {
  readonly keys: readonly Buffer[];
  readonly hasMore: boolean;
}

export function keyReaderOf(client: Client, timeoutMs: number): KeyReader & SizeReader {
  let revision = 0;
  const range = async (from: Buffer, to: Buffer, more: object): Promise<RangeResponse> => {
    const span = to.length === 0 ? { fromKey: true } : { rangeEnd: to };
    // The server rejects an empty key, so start at the smallest one.
    const key = from.length === 0 ? ZERO : from;
    const answer = await client.kv.get(key, { ...span, ...more, revision, timeoutMs });
    if (revision === 0) revision = answer.header.revision;
    return answer;
  };
  return {
    page: async (from, to, limit) => {
      const { kvs, more } = await range(from, to, { keysOnly: true, limit });
      // Copy the keys, since a view would keep the whole response in memory.
      return { keys: kvs.map(({ key }) => Buffer.from(key)), hasMore: more };
    },
    count: async (from, to) => (await range(from, to, { countOnly: true })).count,
    bytes: async (from, to) => {
      let bytes = 0;
      for (let at = from; ;) {
        const { kvs, more } = await range(at, to, { limit: SIZED_KEYS });
        for (const { key, value } of kvs) bytes += key.length + value.length;
        const last = kvs.at(-1);
        if (!more || last === undefined) return bytes;
        at = Buffer.concat([last.key, ZERO]);
      }
    },
  };
}

/** The range end for `prefix`; empty if the range has no upper bound. */
export function endOf(prefix: Buffer): Buffer {
  const end = endOfPrefix(latin1FromBytes(prefix));
  return bytesFromLatin1(end === "\0" ? "" : end);
}

/** A cursor over the entries of one directory. */
export class Level {
  readonly path: Buffer;
  readonly #reader: KeyReader;
  readonly #separator: Buffer;
  readonly #end: Buffer;
  #cursor: Buffer;
  #isOver = false;

  /** `from` is the first key to list. It must not sort before `path`. */
  constructor(reader: KeyReader, separator: Buffer, path: Buffer, from = path) {
    this.#reader = reader;
    this.#separator = separator;
    this.path = path;
    this.#cursor = from;
    this.#end = endOf(path);
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** The next few entries, in order; empty at the end of the directory. */
  async more(): Promise<readonly LevelEntry[]> {
    if (this.#isOver) return [];
    const { keys, hasMore } = await this.#reader.page(this.#cursor, this.#end, PAGE_KEYS);
    const found: LevelEntry[] = [];
    let last: LevelEntry | undefined;
    for (const key of keys) {
      if (last?.isDirectory === true && startsWith(key, last.path)) continue;
      last = this.#entry(key);
      found.push(last);
    }
    if (!hasMore || last === undefined) this.#isOver = true;
    else {
      const from = last.isDirectory ? endOf(last.path) : Buffer.concat([last.path, ZERO]);
      // An empty range end means that no key can sort after this subdirectory.
      if (from.length === 0) this.#isOver = true;
      this.#cursor = from;
    }
    return found;
  }

  #entry(key: Buffer): LevelEntry {
    const at = key.indexOf(this.#separator, this.path.length);
    const isDirectory = at !== -1;
    const path = isDirectory ? key.subarray(0, at + this.#separator.length) : key;
    const rest = path.subarray(this.path.length);
    // A key equal to the directory's own prefix is shown as ".".
    return { path, name: rest.length === 0 ? "." : shown(rest), isDirectory };
  }
}

const ZERO = Buffer.of(0);

export function startsWith(key: Buffer, prefix: Buffer): boolean {
  return key.length >= prefix.length && key.subarray(0, prefix.length).equals(prefix);
}

/** The bytes as text, quoted if they are invalid UTF-8 or contain control characters. */
export function shown(bytes: Buffer): string {
  const text = readableText(bytes);
  return text === undefined || /[\n\r\t]/.test(text) ? quote(bytes) : text;
}
