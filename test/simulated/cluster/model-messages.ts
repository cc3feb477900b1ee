/** Converts between the traffic's requests and responses and those of the API. */
import type { ApplyResponse } from "#apply";
import { errors, PREFIX_QUOTA_EXCEEDED } from "#errors";
import {
  CompareResult,
  CompareTarget,
  decodeKeyValue,
  emptyDeleteRangeRequest,
  emptyPutRequest,
  emptyRangeRequest,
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
import type {
  Compare,
  HistoryEvent,
  KvRequest,
  Operation,
  Outcome,
  Pair,
  Response,
  Result,
  WatchRequest,
} from "../../support/model/history.ts";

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
  const isRefused = NEVER_DONE.has(text) || text.startsWith(PREFIX_QUOTA_EXCEEDED);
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

export function rangeAnswer(range: {
  revision: number;
  kvs: readonly EncodedKeyValue[];
  count: number;
}): Response {
  const pairs = range.kvs.map((kv) => pairOf(kv));
  return { ...plain(range.revision), results: [{ kind: "range", pairs, count: range.count }] };
}

function resultOf(response: ResponseOp): Result {
  if (response.kind === "put") {
    const { prevKv } = response.put;
    return { kind: "put", previous: prevKv === undefined ? undefined : pairOf(prevKv) };
  }
  if (response.kind === "deleteRange") {
    return { kind: "delete", deleted: response.deleteRange.deleted };
  }
  if (response.kind === "range") {
    const pairs = response.range.kvs.map((kv) => pairOf(kv));
    return { kind: "range", pairs, count: response.range.count };
  }
  throw new Error("transactions do not nest here");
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

export function txnOf({ compares, success, failure, isSerializable }: KvRequest): TxnRequest {
  return {
    compare: compares.map(compareOf),
    success: success.map((operation) => opOf(operation, isSerializable)),
    failure: failure.map((operation) => opOf(operation, isSerializable)),
  };
}

const TARGETS = {
  version: CompareTarget.VERSION,
  createRevision: CompareTarget.CREATE,
  modRevision: CompareTarget.MOD,
};

function compareOf(compare: Compare): WireCompare {
  const common = { result: CompareResult.EQUAL, key: compare.key, rangeEnd: "" };
  if (compare.target === "value") {
    const operand = { kind: "value", value: Buffer.from(compare.value) } as const;
    return { ...common, target: CompareTarget.VALUE, operand };
  }
  const operand = { kind: compare.target, value: compare.value };
  return { ...common, target: TARGETS[compare.target], operand };
}

export function rangeOf(
  operation: Extract<Operation, { kind: "range" }>,
  serializable: boolean,
): RangeRequest {
  const { key, rangeEnd, revision, limit } = operation;
  return { ...emptyRangeRequest(), key, rangeEnd, revision, limit, serializable };
}

export function opOf(operation: Operation, serializable: boolean): RequestOp {
  if (operation.kind === "range") return { kind: "range", range: rangeOf(operation, serializable) };
  if (operation.kind === "delete") {
    const { key, rangeEnd } = operation;
    return { kind: "deleteRange", deleteRange: { ...emptyDeleteRangeRequest(), key, rangeEnd } };
  }
  const { key, lease, wantsPrevious } = operation;
  const value = Buffer.from(operation.value);
  const prevKv = wantsPrevious === true;
  return { kind: "put", put: { ...emptyPutRequest(), key, value, lease: BigInt(lease), prevKv } };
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
