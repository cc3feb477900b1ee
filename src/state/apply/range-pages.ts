/** Walks a range of any size a page at a time, without reading or counting its records. */
import type { Key, Wait } from "#base";
import type { ByCreation, FirstCreated, Prefetching, RangeQuery, RecordRef } from "#mvcc";

/** The store at one revision, or a write transaction with its own writes. */
export interface PagedView {
  readonly revision: number;
  readonly prefetching: Prefetching;
  locate(query: RangeQuery, onCut?: (lastKey: Key) => void): RecordRef[];
  count(query: RangeQuery): number;
  firstCreated(query: RangeQuery, order: ByCreation): FirstCreated | undefined;
}

const PAGE_RECORDS = 256;
/** Reading this many bytes counts as one unit of work (about the cost of deleting one key). */
export const BYTES_PER_UNIT = 4_096;

export function unitsToRead(record: Buffer): number {
  return 1 + record.length / BYTES_PER_UNIT;
}

/**
 * Prefetches records ahead of a loop that reads them, so that the loop does not block on the disk.
 * Does nothing unless the store is cold, which means that reads are missing the page cache.
 */
export class RecordsAhead {
  readonly #store: Prefetching;
  readonly #refs: readonly RecordRef[];
  #end = 0;

  constructor(store: Prefetching, refs: readonly RecordRef[]) {
    this.#store = store;
    this.#refs = refs;
  }

  /**
   * Prefetches a page of records from position `at`, if needed. Call before reading each record.
   */
  reach(at: number): Wait {
    if (at < this.#end || !this.#store.isCold) return undefined;
    this.#end = at + PAGE_RECORDS;
    return this.#store.prefetch(this.#refs.slice(at, this.#end));
  }
}

export class RangePages {
  /**
   * Whether the last page ended early, after skipping many keys that do not exist at the revision.
   * If so, the caller must yield before it reads the next page.
   */
  isCut = false;
  readonly #view: PagedView;
  /** What is left of the range; undefined at its end. */
  #rest: RangeQuery | undefined;

  constructor(view: PagedView, query: RangeQuery) {
    this.#view = view;
    this.#rest = query;
  }

  get isAtEnd(): boolean {
    return this.#rest === undefined;
  }

  /** Returns the next page of records, which may be empty. */
  next(): RecordRef[] {
    const query = this.#rest;
    if (query === undefined) return [];
    this.#rest = undefined;
    if (query.rangeEnd === "") return this.#view.locate(query);
    const limit = query.limit > 0 ? Math.min(query.limit, PAGE_RECORDS) : PAGE_RECORDS;
    let cutAt: Key | undefined;
    const refs = this.#view.locate({ ...query, limit }, (key) => (cutAt = key));
    this.isCut = cutAt !== undefined;
    const last = cutAt ?? refs[PAGE_RECORDS - 1]?.key;
    if (last === undefined || (query.limit > 0 && query.limit === refs.length)) return refs;
    const rest = { ...query, limit: Math.max(0, query.limit - refs.length) };
    if (query.isDescending !== true) this.#rest = { ...rest, key: `${last}\0` };
    else if (last > query.key) this.#rest = { ...rest, rangeEnd: last };
    return refs;
  }
}
