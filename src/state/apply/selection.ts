/**
 * Filters, sorts and then limits the records of a range (KV-02, KV-04, KV-08), for every kind of
 * request. The caller runs the query from `queryOf(request)` and passes the records through a
 * `Selection`.
 */
import { mergeSort, type Sliced, type WorkBudget } from "#base";
import type { ByCreation, RangeQuery, RecordRef } from "#mvcc";
import { keyValueValue, type RangeRequest, SortOrder, SortTarget } from "#wire";
import { BYTES_PER_UNIT, unitsToRead } from "./range-pages.ts";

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
export function isWanted(
  record: Pick<RecordRef, "createRevision" | "modRevision">,
  request: RangeRequest,
): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  if (maxModRevision !== 0 && record.modRevision > maxModRevision) return false;
  if (minModRevision !== 0 && record.modRevision < minModRevision) return false;
  if (maxCreateRevision !== 0 && record.createRevision > maxCreateRevision) return false;
  return minCreateRevision === 0 || record.createRevision >= minCreateRevision;
}

/** With a limit, a selection is trimmed once it has doubled, and grown by at least this much. */
const UNTRIMMED = { records: 256, bytes: 1024 * 1024 };

/** What a record is sorted by. */
type Field = number | Buffer;

/** Filters, sorts and limits the records of a range. It reads only what the key index lacks. */
export class Selection {
  /** The total size of the values that are held for sorting. */
  heldBytes = 0;
  readonly #request: RangeRequest;
  readonly #sign: number;
  /** The kept records. Those with equal fields are in key order, even in a descending sort. */
  #refs: RecordRef[] = [];
  #fields: Field[] = [];
  /** The field of the last record within the limit, as of the last trim. */
  #last: Field | undefined;
  #trimmedBytes = 0;
  #matching = 0;

  constructor(request: RangeRequest) {
    this.#request = request;
    this.#sign = request.sortOrder === SortOrder.DESCEND ? -1 : 1;
  }

  /** Whether the limit cut off matching records. Final once all records are added. */
  get more(): boolean {
    return hasMore(this.#request, this.#matching);
  }

  /** Whether the selection is final, so that adding more records cannot change it. */
  get isComplete(): boolean {
    return this.#request.sortTarget === SortTarget.KEY && this.more;
  }

  /** How many of the records so far belong in the response. */
  get size(): number {
    return this.more ? this.#request.limit : this.#matching;
  }

  /** Whether the caller should run `trim` before it adds the next record. */
  get needsTrim(): boolean {
    if (!this.more) return false;
    if (this.heldBytes >= 2 * this.#trimmedBytes + UNTRIMMED.bytes) return true;
    return this.#refs.length >= 2 * this.#request.limit + UNTRIMMED.records;
  }

  /** Whether `add` may read the record from the store. */
  reads(ref: RecordRef): boolean {
    const { sortTarget, minCreateRevision, maxCreateRevision } = this.#request;
    if (sortTarget === SortTarget.VALUE) return true;
    if (ref.isIndexed) return false;
    const isByMod = sortTarget === SortTarget.KEY || sortTarget === SortTarget.MOD;
    return !isByMod || minCreateRevision !== 0 || maxCreateRevision !== 0;
  }

  /** Adds the query's next record, and returns the work done in the units of a WorkBudget. */
  add(ref: RecordRef): number {
    const units = !ref.isIndexed && this.reads(ref) ? 1 + ref.storedBytes() / BYTES_PER_UNIT : 1;
    if (!isWanted(ref, this.#request)) return units;
    this.#matching += 1;
    const field = fieldOf(ref, this.#request.sortTarget);
    if (this.#last === undefined || this.#isBefore(field, this.#last)) this.#keep(ref, field);
    return typeof field === "number" ? units : unitsToRead(field);
  }

  /** Sorts the kept records, and drops those beyond the limit. */
  *trim(budget: WorkBudget): Sliced<void> {
    const [refs, fields] = [this.#refs, this.#fields];
    const order = new Int32Array(refs.length);
    for (let at = 0; at < order.length; at += 1) order[at] = at;
    yield* mergeSort(
      order,
      (a, b) => this.#isBefore(fields[a] as Field, fields[b] as Field),
      budget,
    );
    [this.#refs, this.#fields, this.heldBytes] = [[], [], 0];
    for (const at of order.subarray(0, this.size)) {
      this.#keep(refs[at] as RecordRef, fields[at] as Field);
      if (budget.spend(1 / 16)) yield;
    }
    this.#trimmedBytes = this.heldBytes;
    if (this.more) this.#last = this.#fields.at(-1);
  }

  /** The selected records, in the order of the response. */
  *finish(budget: WorkBudget): Sliced<RecordRef[]> {
    yield* this.trim(budget);
    return this.#refs;
  }

  #keep(ref: RecordRef, field: Field): void {
    this.#refs.push(ref);
    this.#fields.push(field);
    if (typeof field !== "number") this.heldBytes += field.length;
  }

  #isBefore(a: Field, b: Field): boolean {
    const order = typeof a === "number" ? a - (b as number) : Buffer.compare(a, b as Buffer);
    return order * this.#sign < 0;
  }
}

function fieldOf(ref: RecordRef, target: number): Field {
  switch (target) {
    case SortTarget.KEY:
      return 0;
    case SortTarget.VERSION:
      return ref.version;
    case SortTarget.CREATE:
      return ref.createRevision;
    case SortTarget.MOD:
      return ref.modRevision;
    default:
      return keyValueValue(ref.read());
  }
}
