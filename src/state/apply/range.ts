/** Serves the range requests that are short enough to run in one step: one key, or a count. */
import type { Key } from "#base";
import { type EtcdError, errors } from "#errors";
import type { RangeQuery, Store } from "#mvcc";
import {
  decodeKeyValue,
  type RangeRequest,
  type RangeResponse,
  SortOrder,
  SortTarget,
} from "#wire";
import { hasRevisionFilter, isWanted } from "./selection.ts";

/** Whether the response holds at most one record, so that sort and limit do not matter. */
export function isShortRange(request: RangeRequest): boolean {
  return request.rangeEnd === "" || request.countOnly;
}

/** Reads one key or a count. Fails with Compacted or FutureRev. Covers KV-06, KV-07 and KV-09. */
export function readShortRange(store: Store, request: RangeRequest): RangeResponse | EtcdError {
  const outcome = store.range(request);
  if (outcome.kind === "compacted") return errors.Compacted;
  if (outcome.kind === "future") return errors.FutureRev;
  const { kvs, count } = outcome;
  const isFiltered = kvs[0] !== undefined && hasRevisionFilter(request);
  if (isFiltered && !isWanted(decodeKeyValue(kvs[0] as Buffer), request)) kvs.pop();
  return { revision: store.currentRevision, kvs, more: false, count };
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
