/** An Endpoint for a real member, which uses the tests' own gRPC client and codecs. */
import { type Answer, METHODS, type Refusal } from "../../support/harness/client.ts";
import type { ClusterMember } from "../../support/harness/cluster.ts";
import type * as m from "../../support/harness/messages.ts";
import type { Part } from "../../support/harness/proto.ts";
import type { Endpoint, WatchHandle, WatchHandlers } from "../../support/model/endpoint.ts";
import {
  type Compare,
  type HistoryEvent,
  type KvRequest,
  numberOf,
  type Operation,
  OPERATORS,
  type Outcome,
  type Pair,
  plainOf,
  type Request,
  type Response,
  type Result,
  SORT_ORDERS,
  SORT_TARGETS,
  TARGETS,
  type Transaction,
  type WatchRequest,
} from "../../support/model/history.ts";
import { blamesRequest } from "../../support/model/refusal-checks.ts";

const HOUR_MS = 3_600_000;
/** The result of a call to a member whose client has been closed. */
const IS_GONE: Refusal = { code: 14, message: "the member is gone" };
/** Errors that prove that the request had no effect and never will. */
const NEVER_DONE =
  /has been compacted|future revision|requested lease not found|lease already exists|space exceeded/;

export class ProcessEndpoint implements Endpoint {
  readonly name: string;
  readonly #member: Pick<ClusterMember, "name" | "client">;

  constructor(member: Pick<ClusterMember, "name" | "client">) {
    this.name = member.name;
    this.#member = member;
  }

  async call(request: Request, timeoutMs: number): Promise<Outcome> {
    const answer = await this.#ask(request, { deadlineMs: timeoutMs });
    if (answer.ok) return { kind: "ok", response: answer.value };
    const { code, message } = answer.refusal;
    const kind = NEVER_DONE.test(message) || blamesRequest(message) ? "refused" : "unknown";
    return { kind, error: `${code} ${message}` };
  }

  async #ask(request: Request, options: { deadlineMs: number }): Promise<Answer<Response>> {
    const { client } = this.#member;
    if (client.isClosed) return { ok: false, refusal: IS_GONE };
    switch (request.kind) {
      case "kv":
        return this.#kv(request, options);
      case "grant": {
        const grant = { id: BigInt(request.lease), ttl: BigInt(request.ttlSeconds) };
        const answer = await client.call(METHODS.leaseGrant, grant, options);
        return told(answer, ({ ttl }) => ({ ttlSeconds: Number(ttl) }));
      }
      case "revoke":
        return told(await client.call(METHODS.leaseRevoke, { id: BigInt(request.lease) }, options));
      case "keepAlive":
        return this.#keepAlive(BigInt(request.lease), options.deadlineMs);
      case "compact":
        return told(
          await client.call(METHODS.compact, { revision: BigInt(request.revision) }, options),
        );
      case "alarm": {
        const alarm = { action: request.isRaised ? 1 : 2, memberId: 0n, alarm: 1 };
        return told(await client.call(METHODS.alarm, alarm, options));
      }
      default:
        return told(await client.call(METHODS.defragment, {}, options));
    }
  }

  async #kv(request: KvRequest, options: { deadlineMs: number }): Promise<Answer<Response>> {
    const { client } = this.#member;
    const first = plainOf(request);
    if (first === undefined) {
      const txn = txnOf(request, request.isSerializable);
      return told(await client.call(METHODS.txn, txn, options), txnResult);
    }
    const op = opOf(first, request.isSerializable);
    if (op.put !== undefined) {
      const answer = await client.call(METHODS.put, op.put, options);
      return told(answer, (put) => ({ results: [putResult(put)] }));
    }
    if (op.deleteRange !== undefined) {
      const answer = await client.call(METHODS.deleteRange, op.deleteRange, options);
      return told(answer, (deleted) => ({ results: [deleteResult(deleted)] }));
    }
    const answer = await client.call(METHODS.range, op.range ?? {}, options);
    return told(answer, (range) => ({ results: [rangeResult(range)] }));
  }

  /** One renewal on a stream of its own. */
  async #keepAlive(id: bigint, deadlineMs: number): Promise<Answer<Response>> {
    const stream = this.#member.client.keepAlive();
    stream.send({ id });
    try {
      await stream.until((received) => received.length > 0, deadlineMs);
      const ttlSeconds = Number(stream.received[0]?.ttl ?? 0n);
      return { ok: true, value: { ...EMPTY, ttlSeconds } };
    } catch (error) {
      const message = error instanceof Error ? error.message : String(error);
      return { ok: false, refusal: stream.status ?? ({ code: 4, message } satisfies Refusal) };
    } finally {
      stream.cancel();
    }
  }

  watch(request: WatchRequest, handlers: WatchHandlers): WatchHandle {
    const { client } = this.#member;
    if (client.isClosed) {
      queueMicrotask(() => handlers.ended());
      return { requestProgress: () => undefined, close: () => undefined };
    }
    const stream = client.watch();
    let taken = 0;
    let isOpen = true;
    stream.send({
      create: {
        key: latin1(request.key),
        rangeEnd: latin1(request.rangeEnd),
        startRevision: BigInt(request.startRevision),
        progressNotify: request.wantsProgress,
        prevKv: request.wantsPrevious,
        filters: request.filter === "none" ? [] : [request.filter === "noPut" ? 0 : 1],
      },
    });
    const look = (received: readonly m.WatchResponse[]): boolean => {
      for (const response of received.slice(taken)) if (isOpen) give(response, handlers);
      taken = received.length;
      return !isOpen;
    };
    const end = (): void => {
      if (isOpen) handlers.ended();
      isOpen = false;
    };
    stream.until(look, HOUR_MS).then(end, end);
    return {
      requestProgress: () => stream.send({ progress: {} }),
      close: () => {
        isOpen = false;
        stream.cancel();
      },
    };
  }
}

function give(response: m.WatchResponse, handlers: WatchHandlers): void {
  const revision = Number(response.header?.revision ?? 0n);
  if (response.created) handlers.created(revision);
  if (response.created && !response.canceled) return;
  handlers.response({
    revision,
    events: response.events.map(eventOf),
    isProgress: !response.canceled && response.events.length === 0,
    isFragment: response.fragment,
    isCanceled: response.canceled,
    compactRevision: Number(response.compactRevision),
  });
}

const EMPTY: Response = { revision: 0, isSuccess: true, results: [], ttlSeconds: 0 };

function told<R extends { header: m.Header | undefined }>(
  answer: Answer<R>,
  more: (value: R) => Partial<Response> = () => ({}),
): Answer<Response> {
  if (!answer.ok) return answer;
  const revision = Number(answer.value.header?.revision ?? 0n);
  return { ok: true, value: { ...EMPTY, revision, ...more(answer.value) } };
}

function latin1(text: string): Buffer {
  return Buffer.from(text, "latin1");
}

export function pairOf(kv: m.KeyValue): Pair {
  return {
    key: kv.key.toString("latin1"),
    value: kv.value.toString("latin1"),
    createRevision: Number(kv.createRevision),
    modRevision: Number(kv.modRevision),
    version: Number(kv.version),
    lease: String(kv.lease),
  };
}

function eventOf({ type, kv, prevKv }: m.Event): HistoryEvent {
  if (kv === undefined) throw new Error("an event without a key");
  return {
    type: type === 1 ? "delete" : "put",
    pair: pairOf(kv),
    ...(prevKv === undefined ? {} : { previous: pairOf(prevKv) }),
  };
}

function putResult({ prevKv }: m.PutResponse): Result {
  return { kind: "put", previous: prevKv === undefined ? undefined : pairOf(prevKv) };
}

function deleteResult({ deleted, prevKvs }: m.DeleteRangeResponse): Result {
  return { kind: "delete", deleted: Number(deleted), previous: prevKvs.map(pairOf) };
}

function rangeResult({ kvs, count, more }: m.RangeResponse): Result {
  return { kind: "range", pairs: kvs.map(pairOf), count: Number(count), hasMore: more };
}

function txnResult({ succeeded, responses }: m.TxnResponse) {
  return { isSuccess: succeeded, results: responses.map(resultOf) };
}

function resultOf({ put, deleteRange, range, txn }: m.ResponseOp): Result {
  if (put !== undefined) return putResult(put);
  if (deleteRange !== undefined) return deleteResult(deleteRange);
  if (range !== undefined) return rangeResult(range);
  if (txn !== undefined) return { kind: "txn", ...txnResult(txn) };
  throw new Error("a transaction's response has an empty result");
}

function txnOf(txn: Transaction, serializable: boolean): Part<m.TxnRequest> {
  return {
    compare: txn.compares.map(compareOf),
    success: txn.success.map((operation) => opOf(operation, serializable)),
    failure: txn.failure.map((operation) => opOf(operation, serializable)),
  };
}

function compareOf(compare: Compare): Part<m.Compare> {
  const { key, rangeEnd = "", operator, target, operand = target, value } = compare;
  return {
    key: latin1(key),
    rangeEnd: latin1(rangeEnd),
    result: numberOf(OPERATORS, operator),
    target: numberOf(TARGETS, target),
    [operand]: operand === "value" ? latin1(String(value)) : BigInt(value),
  };
}

function opOf(operation: Operation, serializable: boolean): Part<m.RequestOp> {
  if (operation.kind === "txn") return { txn: txnOf(operation, serializable) };
  const key = latin1(operation.key);
  if (operation.kind === "put") {
    const put = {
      key,
      value: latin1(operation.value),
      lease: BigInt(operation.lease),
      prevKv: operation.wantsPrevious,
      ignoreValue: operation.keepsValue,
      ignoreLease: operation.keepsLease,
    };
    return { put };
  }
  const rangeEnd = latin1(operation.rangeEnd);
  if (operation.kind === "delete") {
    return { deleteRange: { key, rangeEnd, prevKv: operation.wantsPrevious } };
  }
  const { modRevisions = [0, 0], createRevisions = [0, 0] } = operation;
  const range = {
    key,
    rangeEnd,
    revision: BigInt(operation.revision),
    limit: BigInt(operation.limit),
    sortOrder: numberOf(SORT_ORDERS, operation.sortOrder),
    sortTarget: numberOf(SORT_TARGETS, operation.sortTarget),
    serializable: serializable || operation.isSerializable,
    keysOnly: operation.isKeysOnly,
    countOnly: operation.isCountOnly,
    minModRevision: BigInt(modRevisions[0]),
    maxModRevision: BigInt(modRevisions[1]),
    minCreateRevision: BigInt(createRevisions[0]),
    maxCreateRevision: BigInt(createRevisions[1]),
  };
  return { range };
}
