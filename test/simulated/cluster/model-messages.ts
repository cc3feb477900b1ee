/** Converts between the traffic's requests and responses and those of the API. */
import type { ApplyResponse } from "#apply";
import { errors, PREFIX_QUOTA_EXCEEDED } from "#errors";
import {
  decodeKeyValue,
  type EncodedKeyValue,
  type Compare as WireCompare,
  type RangeRequest,
  type RequestOp,
  type ResponseOp,
  type TxnRequest,
  type TxnResponse,
  type WatchCreateRequest,
  type WatchResponse,
} from "#wire";
import {
  type Compare,
  type HistoryEvent,
  type KvRequest,
  numberOf,
  type Operation,
  OPERATORS,
  type Outcome,
  type Pair,
  type Range,
  type Response,
  type Result,
  SORT_ORDERS,
  SORT_TARGETS,
  TARGETS,
  type Transaction,
  type WatchRequest,
} from "../../support/model/history.ts";
import { blamesRequest } from "../../support/model/refusal-checks.ts";

/** Errors that guarantee that the request was not applied and never will be. */
const NEVER_DONE = new Set(
  [
    errors.TooManyRequests,
    errors.DeadlineExceeded,
    errors.NoSpace,
    errors.Compacted,
    errors.FutureRev,
    errors.LeaseNotFound,
    errors.LeaseExist,
  ].map(({ message }) => message),
);

export function outcomeOf(error: unknown): Outcome {
  const text = error instanceof Error ? error.message : String(error);
  const isRefused =
    NEVER_DONE.has(text) || text.startsWith(PREFIX_QUOTA_EXCEEDED) || blamesRequest(text);
  return { kind: isRefused ? "refused" : "unknown", error: text };
}

export function plain(revision: number, ttlSeconds = 0): Response {
  return { revision, isSuccess: true, results: [], ttlSeconds };
}

export function responseOf(response: ApplyResponse): Response {
  switch (response.kind) {
    case "put":
      return { ...plain(response.put.revision), results: [resultOf(response)] };
    case "deleteRange":
      return { ...plain(response.deleteRange.revision), results: [resultOf(response)] };
    case "txn":
      return txnAnswer(response.txn);
    case "leaseGrant":
      return plain(response.revision, response.ttlSeconds);
    case "leaseRevoke":
    case "compaction":
      return plain(response.revision);
    default:
      return plain(0);
  }
}

export function txnAnswer({ revision, succeeded, responses }: TxnResponse): Response {
  return { revision, isSuccess: succeeded, results: responses.map(resultOf), ttlSeconds: 0 };
}

export function rangeAnswer(range: RangeAnswer): Response {
  return { ...plain(range.revision), results: [rangeResult(range)] };
}

interface RangeAnswer {
  readonly revision: number;
  readonly kvs: readonly EncodedKeyValue[];
  readonly count: number;
  readonly more: boolean;
}

function rangeResult({ kvs, count, more }: RangeAnswer): Result {
  return { kind: "range", pairs: kvs.map((kv) => pairOf(kv)), count, hasMore: more };
}

function resultOf(response: ResponseOp): Result {
  switch (response.kind) {
    case "put": {
      const { prevKv } = response.put;
      return { kind: "put", previous: prevKv === undefined ? undefined : pairOf(prevKv) };
    }
    case "deleteRange": {
      const { deleted, prevKvs } = response.deleteRange;
      return { kind: "delete", deleted, previous: prevKvs.map((kv) => pairOf(kv)) };
    }
    case "range":
      return rangeResult(response.range);
    case "txn": {
      const { isSuccess, results } = txnAnswer(response.txn);
      return { kind: "txn", isSuccess, results };
    }
    default:
      throw new Error("a transaction's response has an empty result");
  }
}

export function pairOf(record: EncodedKeyValue): Pair {
  const { key, value, createRevision, modRevision, version, lease } = decodeKeyValue(record);
  return {
    key,
    value: value.toString(),
    createRevision,
    modRevision,
    version,
    lease: String(lease),
  };
}

export function eventsOf({ events }: WatchResponse): HistoryEvent[] {
  return events.map(({ type, kv, prevKv }) => ({
    type,
    pair: pairOf(kv),
    ...(prevKv === undefined ? {} : { previous: pairOf(prevKv) }),
  }));
}

export function txnOf(request: KvRequest): TxnRequest {
  return nestedOf(request, request.isSerializable);
}

function nestedOf({ compares, success, failure }: Transaction, serializable: boolean): TxnRequest {
  return {
    compare: compares.map(compareOf),
    success: success.map((operation) => opOf(operation, serializable)),
    failure: failure.map((operation) => opOf(operation, serializable)),
  };
}

function compareOf(compare: Compare): WireCompare {
  const { key, rangeEnd = "", operator, target, operand: kind = target, value } = compare;
  let operand = { kind, value } as WireCompare["operand"];
  if (kind === "value") operand = { kind, value: Buffer.from(String(value)) };
  if (kind === "lease") operand = { kind, value: BigInt(value) };
  const result = numberOf(OPERATORS, operator);
  return { key, rangeEnd, result, target: numberOf(TARGETS, target), operand };
}

export function rangeOf(range: Range, serializable: boolean): RangeRequest {
  const { key, rangeEnd, revision, limit, modRevisions = [0, 0], createRevisions = [0, 0] } = range;
  return {
    key,
    rangeEnd,
    revision,
    limit,
    sortOrder: numberOf(SORT_ORDERS, range.sortOrder),
    sortTarget: numberOf(SORT_TARGETS, range.sortTarget),
    serializable: serializable || range.isSerializable === true,
    keysOnly: range.isKeysOnly === true,
    countOnly: range.isCountOnly === true,
    minModRevision: modRevisions[0],
    maxModRevision: modRevisions[1],
    minCreateRevision: createRevisions[0],
    maxCreateRevision: createRevisions[1],
  };
}

export function opOf(operation: Operation, serializable: boolean): RequestOp {
  if (operation.kind === "txn") return { kind: "txn", txn: nestedOf(operation, serializable) };
  if (operation.kind === "range") return { kind: "range", range: rangeOf(operation, serializable) };
  const { key } = operation;
  const prevKv = operation.wantsPrevious === true;
  if (operation.kind === "delete") {
    return { kind: "deleteRange", deleteRange: { key, rangeEnd: operation.rangeEnd, prevKv } };
  }
  const put = {
    key,
    value: Buffer.from(operation.value),
    lease: BigInt(operation.lease),
    prevKv,
    ignoreValue: operation.keepsValue === true,
    ignoreLease: operation.keepsLease === true,
  };
  return { kind: "put", put };
}

export function createOf(request: WatchRequest): WatchCreateRequest {
  return {
    key: request.key,
    rangeEnd: request.rangeEnd,
    startRevision: request.startRevision,
    progressNotify: request.wantsProgress,
    filters: request.filter === "none" ? [] : [request.filter === "noPut" ? 0 : 1],
    prevKv: request.wantsPrevious,
    watchId: 0,
    fragment: false,
  };
}
