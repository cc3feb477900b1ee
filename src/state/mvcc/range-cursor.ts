import type { Backend } from "#backend";
import type { ByteWriter, Key, Wait } from "#base";
import { type EncodedKeyValue, encodePair } from "#wire";
import type { Compaction } from "./compaction.ts";
import type { KeyIndex, Visit } from "./key-index.ts";
import { SKIPPED_KEYS_MAX } from "./limits.ts";
import { isEmptySpan, spanOf } from "./range.ts";
import type { RangeCounts } from "./range-counts.ts";
import { LocatedRecord, type RecordSource, sourceOf } from "./records.ts";
import type { RangeCursor, RangeQuery } from "./types.ts";

const PREFETCHED_RECORDS = 512;

interface CursorHost {
  readonly backend: Backend;
  readonly counts: RangeCounts;
  readonly index: KeyIndex;
  readonly compaction: Compaction;
  yieldToLoop(): Promise<void>;
}

/** The part of a range that has not been read yet. */
interface Position {
  readonly lo: Key;
  readonly hi: Key | undefined;
  readonly remaining: number;
}

/**
 * Reads a range in batches, and remembers only its bounds and revision between them. A compaction
 * of that revision waits for the cursor to be closed, but for at most READERS_STEPS_MAX steps.
 */
export class StoreCursor implements RangeCursor {
  readonly revision: number;
  readonly #host: CursorHost;
  readonly #query: RangeQuery;
  readonly #source: RecordSource;
  #position: Position;
  #mark: Position;
  #count: number | undefined;
  /** How many records ahead of the cursor have been prefetched. */
  #prefetched = 0;

  constructor(host: CursorHost, query: RangeQuery, revision: number) {
    this.#host = host;
    this.#query = query;
    this.#source = sourceOf(host, query);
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
    this.#prefetched = 0;
  }

  get isAtEnd(): boolean {
    return this.#position.remaining <= 0;
  }

  prepare(): Wait {
    if (this.#isCompacted) return undefined;
    const { backend, counts } = this.#host;
    if (this.#count === undefined) {
      const span = spanOf(this.#query.key, this.#query.rangeEnd);
      const isCounted = !span.isPoint && !isEmptySpan(span);
      const wait = isCounted ? counts.prepare(span.lo, span.hi, this.revision) : undefined;
      // Read the result at once, before other counts evict it from the cache.
      if (wait !== undefined) return wait.then(() => void this.count());
      this.count();
    }
    if (this.#skipAbsent()) return this.#host.yieldToLoop();
    if (!backend.isCold || this.#prefetched > 0 || this.isAtEnd) return undefined;
    const max = Math.min(PREFETCHED_RECORDS, this.#position.remaining);
    const keys: Buffer[] = [];
    this.#visitBatch((slot) => {
      const key = new LocatedRecord(this.#source, slot).rowKey();
      if (key !== undefined) keys.push(key);
      this.#prefetched += 1;
      return this.#prefetched < max;
    });
    return backend.prefetch(keys);
  }

  count(): number | "compacted" {
    if (this.#isCompacted) return "compacted";
    const { key, rangeEnd } = this.#query;
    const span = spanOf(key, rangeEnd);
    const { counts, index } = this.#host;
    if (span.isPoint) this.#count ??= Number(index.locate(key, this.revision));
    return (this.#count ??= isEmptySpan(span) ? 0 : counts.count(key, span.hi, this.revision));
  }

  get #isCompacted(): boolean {
    return this.revision < this.#host.compaction.scrubbedRevision;
  }

  next(maxRecords: number, maxBytes: number): EncodedKeyValue[] | "compacted" {
    if (this.#isCompacted) return "compacted";
    const kvs: EncodedKeyValue[] = [];
    let bytes = 0;
    this.#walk(maxRecords, (slot) => {
      const record = new LocatedRecord(this.#source, slot).read();
      kvs.push(record);
      bytes += record.length;
      return bytes < maxBytes;
    });
    return kvs;
  }

  encode(writer: ByteWriter, maxRecords: number, maxBytes: number): number | "compacted" {
    if (this.#isCompacted) return "compacted";
    const end = writer.length + maxBytes;
    return this.#walk(maxRecords, (slot) => {
      encodePair(writer, new LocatedRecord(this.#source, slot).read(true));
      return writer.length < end;
    });
  }

  sizes(maxRecords: number, maxBytes = Number.POSITIVE_INFINITY): number[] | "compacted" {
    if (this.#isCompacted) return "compacted";
    const sizes: number[] = [];
    let bytes = 0;
    this.#walk(maxRecords, (slot) => {
      const size = new LocatedRecord(this.#source, slot).sizeBytes();
      sizes.push(size);
      bytes += size;
      return bytes < maxBytes;
    });
    return sizes;
  }

  /**
   * Visits up to `maxRecords` keys, stopping if `visit` returns false, and advances the cursor past
   * them. Returns the number of keys visited.
   */
  #walk(maxRecords: number, visit: Visit): number {
    const { lo, remaining } = this.#position;
    const max = Math.min(maxRecords, remaining);
    if (max <= 0) return 0;
    const { backend, index } = this.#host;
    let count = 0;
    let lastSlot = 0;
    let wantsMore = true;
    const isCut = this.#visitBatch((slot) => {
      count += 1;
      lastSlot = slot;
      wantsMore = visit(slot) && count < max && (count < this.#prefetched || !backend.isCold);
      return wantsMore;
    });
    const last = count === 0 ? lo : index.slots.key(lastSlot);
    this.#prefetched = Math.max(0, this.#prefetched - count);
    this.#movePast(last, wantsMore && !isCut ? 0 : remaining - count);
    return count;
  }

  #movePast(key: Key, remaining: number): void {
    const { lo, hi } = this.#position;
    this.#position =
      this.#query.isDescending === true
        ? { lo, hi: key, remaining }
        : { lo: `${key}\0`, hi, remaining };
  }

  /**
   * If the next SKIPPED_KEYS_MAX keys do not exist at the revision, skips them and returns true.
   */
  #skipAbsent(): boolean {
    const { index } = this.#host;
    if (this.isAtEnd || index.isCurrent(this.revision)) return false;
    let skipped = 0;
    const skip: Visit = (slot) => {
      if (++skipped < SKIPPED_KEYS_MAX) return true;
      this.#movePast(index.slots.key(slot), this.#position.remaining);
      return false;
    };
    this.#visit(() => false, skip);
    return skipped === SKIPPED_KEYS_MAX;
  }

  /**
   * Like `#visit`, but once a key has been found, stops after skipping SKIPPED_KEYS_MAX absent
   * keys. Returns whether it stopped for that reason.
   */
  #visitBatch(visit: Visit): boolean {
    let hasKey = false;
    let skipped = 0;
    const noting: Visit = (slot) => {
      hasKey = true;
      return visit(slot);
    };
    this.#visit(noting, () => !hasKey || ++skipped < SKIPPED_KEYS_MAX);
    return skipped === SKIPPED_KEYS_MAX;
  }

  /** Visits keys from the position on, until `visit` or `skip` returns false. */
  #visit(visit: Visit, skip: Visit): void {
    const { index } = this.#host;
    const { lo, hi } = this.#position;
    if (this.#query.isDescending === true) index.walkBack(lo, hi, this.revision, visit, skip);
    else index.walk(lo, hi, this.revision, visit, skip);
  }

  close(): void {
    this.#position = { ...this.#position, remaining: 0 };
    this.#host.compaction.readers.delete(this);
  }
}
