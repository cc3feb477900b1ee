/**
 * A Range request on a view of the store: limits, filters and sorting as etcd does them.
 *
 * Never yields, so it suits single keys and counts; response-records.ts gives the same results
 * incrementally. An unfiltered range in key order, the common case, is returned as it was read.
 *
 * Covers KV-02, KV-04, KV-06 to KV-09.
 */
import type { Key } from "#base";
import { type EtcdError, errors } from "#errors";
import type { RangeOutcome, RangeQuery } from "#mvcc";
import {
  decodeKeyValue,
  type EncodedKeyValue,
  keyValueCreateRevision,
  keyValueModRevision,
  keyValueValue,
  keyValueVersion,
  marshalKeyValue,
  type RangeRequest,
  type RangeResponse,
  SortOrder,
  SortTarget,
} from "#wire";

/** What can be ranged over: the store, or a transaction on it. */
export interface RangeView {
  range(query: RangeQuery): RangeOutcome;
}

const EMPTY = Buffer.alloc(0);

/**
 * `revision` goes into the response header: the store's current one, or the transaction's. The sort
 * options must be validated already. Fails with Compacted or FutureRev.
 */
export function executeRange(
  view: RangeView,
  request: RangeRequest,
  revision: number,
): RangeResponse | EtcdError {
  const isFiltered = hasRevisionFilter(request);
  // etcd reads the whole range only for an explicit sort order. With order NONE and a sort target
  // other than the key, it sorts just the first `limit` + 1 records.
  const readsAll =
    isFiltered ||
    (request.sortOrder !== SortOrder.NONE &&
      !(request.sortOrder === SortOrder.ASCEND && request.sortTarget === SortTarget.KEY));
  const sortsByValue = request.sortTarget === SortTarget.VALUE;
  const outcome = view.range({
    key: request.key,
    rangeEnd: request.rangeEnd,
    revision: request.revision > 0 ? request.revision : 0,
    limit: readsAll || request.limit <= 0 ? 0 : request.limit + 1,
    countOnly: request.countOnly,
    keysOnly: request.keysOnly && !sortsByValue,
  });
  if (outcome.kind === "compacted") return errors.Compacted;
  if (outcome.kind === "future") return errors.FutureRev;

  let kvs = outcome.kvs;
  if (isFiltered) kvs = kvs.filter((kv) => isWanted(kv, request));
  if (kvs.length > 1) kvs = sorted(kvs, request.sortTarget, request.sortOrder);
  const more = request.limit > 0 && kvs.length > request.limit;
  if (more) kvs.length = request.limit;
  if (request.keysOnly && sortsByValue) kvs = kvs.map(withoutValue);
  return { revision, kvs, more, count: outcome.count };
}

export function hasRevisionFilter(request: RangeRequest): boolean {
  return (
    request.minModRevision !== 0 ||
    request.maxModRevision !== 0 ||
    request.minCreateRevision !== 0 ||
    request.maxCreateRevision !== 0
  );
}

/** Whether a record passes the request's filters (KV-08). */
export function isWanted(kv: EncodedKeyValue, request: RangeRequest): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  const mod = keyValueModRevision(kv);
  if (maxModRevision !== 0 && mod > maxModRevision) return false;
  if (minModRevision !== 0 && mod < minModRevision) return false;
  const create = keyValueCreateRevision(kv);
  if (maxCreateRevision !== 0 && create > maxCreateRevision) return false;
  return minCreateRevision === 0 || create >= minCreateRevision;
}

/** Sorts `kvs`, which must be in key order. Ties stay in key order, even when descending. */
function sorted(kvs: EncodedKeyValue[], target: number, order: number): EncodedKeyValue[] {
  const isDescending = order === SortOrder.DESCEND;
  switch (target) {
    case SortTarget.KEY:
      return isDescending ? kvs.reverse() : kvs;
    case SortTarget.VERSION:
      return sortedByNumber(kvs, keyValueVersion, isDescending);
    case SortTarget.CREATE:
      return sortedByNumber(kvs, keyValueCreateRevision, isDescending);
    case SortTarget.MOD:
      return sortedByNumber(kvs, keyValueModRevision, isDescending);
    default:
      return sortedByValue(kvs, isDescending);
  }
}

function sortedByNumber(
  kvs: readonly EncodedKeyValue[],
  fieldOf: (kv: EncodedKeyValue) => number,
  isDescending: boolean,
): EncodedKeyValue[] {
  const items = kvs.map((kv) => ({ kv, field: fieldOf(kv) }));
  items.sort(isDescending ? (a, b) => b.field - a.field : (a, b) => a.field - b.field);
  return items.map((item) => item.kv);
}

function sortedByValue(kvs: readonly EncodedKeyValue[], isDescending: boolean): EncodedKeyValue[] {
  const items = kvs.map((kv) => ({ kv, value: keyValueValue(kv) }));
  items.sort(
    isDescending
      ? (a, b) => Buffer.compare(b.value, a.value)
      : (a, b) => Buffer.compare(a.value, b.value),
  );
  return items.map((item) => item.kv);
}

export function withoutValue(kv: EncodedKeyValue): EncodedKeyValue {
  const decoded = decodeKeyValue(kv);
  decoded.value = EMPTY;
  return marshalKeyValue(decoded);
}

/** Whether the sort target and order are valid (KV-04). */
export function hasKnownSort(request: RangeRequest): boolean {
  return (
    (request.sortOrder === SortOrder.NONE ||
      request.sortOrder === SortOrder.ASCEND ||
      request.sortOrder === SortOrder.DESCEND) &&
    request.sortTarget >= SortTarget.KEY &&
    request.sortTarget <= SortTarget.VALUE
  );
}

/** A query for the live record of one key. */
export function pointQuery(key: Key): RangeQuery {
  return { key, rangeEnd: "", revision: 0, limit: 1, countOnly: false, keysOnly: false };
}
