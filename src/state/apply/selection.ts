/**
 * Filters, sorts and then limits the records of a range (KV-02, KV-04, KV-08), for every kind of
 * request. The caller runs the query from `queryOf(request)` and passes the records through a
 * `Selection`. Each step costs only a few comparisons, so the work can be split into slices
 * anywhere.
 */
import { Heap, type Sliced, type WorkBudget } from "#base";
import type { ByCreation, RangeQuery } from "#mvcc";
import {
  type EncodedKeyValue,
  keyValueCreateRevision,
  keyValueModRevision,
  keyValueValue,
  keyValueVersion,
  type RangeRequest,
  SortOrder,
  SortTarget,
} from "#wire";

/** Whether the query's records must be filtered or sorted before they form the response. */
export function needsSelection(request: RangeRequest): boolean {
  return request.sortTarget !== SortTarget.KEY || hasRevisionFilter(request);
}

/** What to read from the store for a validated request. */
export function queryOf(request: RangeRequest, currentRevision: number): RangeQuery {
  return {
    key: request.key,
    rangeEnd: request.rangeEnd,
    revision: request.revision > 0 ? request.revision : currentRevision,
    limit: queryLimitOf(request),
    countOnly: request.countOnly,
    keysOnly: request.keysOnly && !dropsValues(request),
    isDescending: request.sortTarget === SortTarget.KEY && request.sortOrder === SortOrder.DESCEND,
  };
}

function queryLimitOf(request: RangeRequest): number {
  return request.limit <= 0 || needsSelection(request) ? 0 : request.limit;
}

/** The order, if the request asks only for the oldest or newest key, as a lock's waiter does. */
export function creationOrderOf(request: RangeRequest): ByCreation | undefined {
  const { sortTarget, sortOrder, limit, maxCreateRevision } = request;
  if (sortTarget !== SortTarget.CREATE || limit !== 1 || request.countOnly) return undefined;
  if (hasRevisionFilter({ ...request, maxCreateRevision: 0 })) return undefined;
  return {
    isDescending: sortOrder === SortOrder.DESCEND,
    maxCreateRevision: maxCreateRevision === 0 ? Number.POSITIVE_INFINITY : maxCreateRevision,
  };
}

/** Whether the limit cuts off some of the `matching` records (those that pass the filters). */
export function hasMore(request: RangeRequest, matching: number): boolean {
  return request.limit > 0 && matching > request.limit && !request.countOnly;
}

/** Whether values must be read for sorting, but then left out of the response. */
export function dropsValues(request: RangeRequest): boolean {
  return request.keysOnly && request.sortTarget === SortTarget.VALUE;
}

export function hasRevisionFilter(request: RangeRequest): boolean {
  return (
    request.minModRevision !== 0 ||
    request.maxModRevision !== 0 ||
    request.minCreateRevision !== 0 ||
    request.maxCreateRevision !== 0
  );
}

/** Whether a record passes the request's filters. */
export function isWanted(kv: EncodedKeyValue, request: RangeRequest): boolean {
  if (!hasRevisionFilter(request)) return true;
  const { minModRevision, maxModRevision } = request;
  const mod = keyValueModRevision(kv);
  if (maxModRevision !== 0 && mod > maxModRevision) return false;
  if (minModRevision !== 0 && mod < minModRevision) return false;
  return isCreateWanted(keyValueCreateRevision(kv), request);
}

function isCreateWanted(create: number, request: RangeRequest): boolean {
  const { minCreateRevision, maxCreateRevision } = request;
  if (maxCreateRevision !== 0 && create > maxCreateRevision) return false;
  return minCreateRevision === 0 || create >= minCreateRevision;
}

interface Ranked<T> {
  readonly item: T;
  readonly field: number | Buffer;
  /** The record's position in key order. It breaks ties, even in a descending sort. */
  readonly number: number;
  position: number;
}

/** Filters, sorts and limits the records of a range. `T` is the caller's handle for a record. */
export class Selection<T> {
  /** Whether the limit cut off matching records. Final once all records are added. */
  more = false;
  readonly #request: RangeRequest;
  /**
   * The kept records, with the one that sorts last on top. Undefined if the records arrive already
   * sorted.
   */
  readonly #heap: Heap<Ranked<T>> | undefined;
  readonly #items: T[] = [];
  #matching = 0;

  constructor(request: RangeRequest) {
    this.#request = request;
    if (request.sortTarget === SortTarget.KEY) return;
    const sign = request.sortOrder === SortOrder.DESCEND ? -1 : 1;
    this.#heap = new Heap<Ranked<T>>({
      before: (a, b) => (compareFields(a.field, b.field) * sign || a.number - b.number) > 0,
      positionOf: (item) => item.position,
      place: (item, position) => {
        item.position = position;
      },
    });
  }

  /** Whether the selection is final, so that adding more records cannot change it. */
  get isComplete(): boolean {
    return this.more && this.#heap === undefined;
  }

  /**
   * Adds the query's next record. Returns the item that the filters or the limit now exclude, if
   * any. That may be `item` itself.
   */
  add(kv: EncodedKeyValue, item: T): T | undefined {
    if (!isWanted(kv, this.#request)) return item;
    return this.#rank(this.#heap === undefined ? 0 : fieldOf(kv, this.#request.sortTarget), item);
  }

  /** Whether the create revision alone decides, as in the requests of locks and elections. */
  get isByCreate(): boolean {
    const { sortTarget, minModRevision, maxModRevision } = this.#request;
    return sortTarget === SortTarget.CREATE && minModRevision === 0 && maxModRevision === 0;
  }

  /** Like `add`, without the record. Requires `isByCreate`. */
  addByCreate(createRevision: number, item: T): T | undefined {
    return isCreateWanted(createRevision, this.#request) ? this.#rank(createRevision, item) : item;
  }

  #rank(field: number | Buffer, item: T): T | undefined {
    this.#matching += 1;
    this.more = hasMore(this.#request, this.#matching);
    if (this.#heap === undefined) return this.more ? item : void this.#items.push(item);
    this.#heap.push({ item, field, number: this.#matching, position: -1 });
    return this.more ? this.#heap.pop()?.item : undefined;
  }

  /** The kept items, last first, so that each can be popped and freed as it is used. */
  *lastFirst(budget: WorkBudget): Sliced<T[]> {
    if (this.#heap === undefined) return this.#items.reverse();
    for (let last = this.#heap.pop(); last !== undefined; last = this.#heap.pop()) {
      this.#items.push(last.item);
      if (budget.spend(1)) yield;
    }
    return this.#items;
  }
}

function fieldOf(kv: EncodedKeyValue, target: number): number | Buffer {
  switch (target) {
    case SortTarget.VERSION:
      return keyValueVersion(kv);
    case SortTarget.CREATE:
      return keyValueCreateRevision(kv);
    case SortTarget.MOD:
      return keyValueModRevision(kv);
    default:
      return keyValueValue(kv);
  }
}

function compareFields(a: number | Buffer, b: number | Buffer): number {
  if (typeof a === "number") return a - (b as number);
  return Buffer.compare(a, b as Buffer);
}
