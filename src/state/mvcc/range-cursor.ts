import type { ByteWriter, Key } from "#base";
import { type EncodedKeyValue, encodePair } from "#wire";
import type { Compaction } from "./compaction.ts";
import type { KeyIndex } from "./key-index.ts";
import { isEmptySpan, spanOf } from "./range.ts";
import type { RangeCursor, RangeQuery } from "./types.ts";

interface CursorHost {
  readonly index: KeyIndex;
  readonly compaction: Compaction;
  record(query: RangeQuery, key: Key, slot: number, isBorrowed?: boolean): EncodedKeyValue;
  recordBytes(query: RangeQuery, key: Key, slot: number): number;
}

/** The part of a range that has not been read yet. */
interface Position {
  readonly lo: Key;
  readonly hi: Key | undefined;
  readonly remaining: number;
}

/**
 * Reads a range in batches, keeping only its bounds and revision in between. Compaction waits until
 * it is closed, for at most READERS_STEPS_MAX steps.
 */
export class StoreCursor implements RangeCursor {
  readonly revision: number;
  readonly #host: CursorHost;
  readonly #query: RangeQuery;
  #position: Position;
  #mark: Position;

  constructor(host: CursorHost, query: RangeQuery, revision: number) {
    this.#host = host;
    this.#query = query;
    this.revision = revision;
    const { key, rangeEnd, countOnly, limit } = query;
    const span = spanOf(key, rangeEnd);
    const isEmpty = countOnly || isEmptySpan(span);
    this.#position = {
      lo: span.lo,
      hi: span.isPoint ? `${span.lo}\0` : span.hi,
      remaining: isEmpty ? 0 : limit <= 0 ? Number.POSITIVE_INFINITY : limit,
    };
    this.#mark = this.#position;
    host.compaction.readers.add(this);
  }

  mark(): void {
    this.#mark = this.#position;
  }

  restart(): void {
    this.#position = this.#mark;
  }

  count(): number | "compacted" {
    if (this.#isCompacted) return "compacted";
    const { key, rangeEnd } = this.#query;
    const span = spanOf(key, rangeEnd);
    if (isEmptySpan(span)) return 0;
    const hi = span.isPoint ? `${key}\0` : span.hi;
    return this.#host.index.count(key, hi, this.revision);
  }

  get #isCompacted(): boolean {
    return this.revision < this.#host.compaction.scrubbedRevision;
  }

  next(maxRecords: number, maxBytes: number): EncodedKeyValue[] | "compacted" {
    if (this.#isCompacted) return "compacted";
    const kvs: EncodedKeyValue[] = [];
    let bytes = 0;
    this.#walk(maxRecords, (key, slot) => {
      const record = this.#host.record(this.#query, key, slot);
      kvs.push(record);
      bytes += record.length;
      return bytes < maxBytes;
    });
    return kvs;
  }

  encode(writer: ByteWriter, maxRecords: number, maxBytes: number): number | "compacted" {
    if (this.#isCompacted) return "compacted";
    const end = writer.length + maxBytes;
    return this.#walk(maxRecords, (key, slot) => {
      encodePair(writer, this.#host.record(this.#query, key, slot, true));
      return writer.length < end;
    });
  }

  sizes(maxRecords: number): number[] | "compacted" {
    if (this.#isCompacted) return "compacted";
    const sizes: number[] = [];
    this.#walk(maxRecords, (key, slot) => {
      sizes.push(this.#host.recordBytes(this.#query, key, slot));
      return true;
    });
    return sizes;
  }

  /** Visits keys until `visit` returns false, and moves past them. Returns their number. */
  #walk(maxRecords: number, visit: (key: Key, slot: number) => boolean): number {
    const { lo, hi, remaining } = this.#position;
    const max = Math.min(maxRecords, remaining);
    if (max <= 0) return 0;
    let count = 0;
    let last = lo;
    const step = (key: Key, slot: number): boolean => {
      count += 1;
      last = key;
      return visit(key, slot) && count < max;
    };
    const { index } = this.#host;
    const isDescending = this.#query.isDescending === true;
    if (isDescending) index.walkBack(lo, hi, this.revision, step);
    else index.walk(lo, hi, this.revision, step);
    this.#position = {
      lo: isDescending ? lo : `${last}\0`,
      hi: isDescending ? last : hi,
      remaining: count === 0 ? 0 : remaining - count,
    };
    return count;
  }

  close(): void {
    this.#position = { ...this.#position, remaining: 0 };
    this.#host.compaction.readers.delete(this);
  }
}
