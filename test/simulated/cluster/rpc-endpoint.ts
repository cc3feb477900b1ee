/** One process of a simulated member as a traffic endpoint, through the shipped RPC handlers. */
import { errors } from "#errors";
import {
  decodeDeleteRangeResponse,
  decodeHeaderOf,
  decodeLeaseGrantResponse,
  decodePutResponse,
  decodeRangeResponse,
  decodeTxnResponse,
  encodeCompactionRequest,
  encodeDeleteRangeRequest,
  encodeLeaseGrantRequest,
  encodeLeaseKeepAliveRequest,
  encodeLeaseRevokeRequest,
  encodePutRequest,
  encodeRangeRequest,
  encodeTxnRequest,
  marshal,
} from "#wire";
import type { Endpoint, WatchHandle, WatchHandlers } from "../../support/model/endpoint.ts";
import {
  type KvRequest,
  type Outcome,
  plainOf,
  type Request,
  type Response,
  type WatchRequest,
} from "../../support/model/history.ts";
import { briefly, outcomeText } from "./call-text.ts";
import type { SimulatedCluster } from "./harness.ts";
import { MemberEndpoint } from "./member-endpoint.ts";
import { outcomeOf, plain, rangeAnswer, responseOf, txnAnswer, txnOf } from "./model-messages.ts";
import type { ClusterNode } from "./node.ts";
import { RpcCaller } from "./rpc-caller.ts";
import { RpcWatchStream } from "./rpc-watch-stream.ts";

/** Share of watches that join an open stream. */
const SHARED_STREAM_SHARE = 0.7;

type Exchange = readonly [method: string, request: Buffer, decode: (bytes: Buffer) => Response];

export class RpcEndpoint implements Endpoint {
  /** The host, and the number of its process. */
  readonly name: string;
  readonly #cluster: SimulatedCluster;
  readonly #node: ClusterNode;
  readonly #isSlow: () => boolean;
  /** Each client keeps its connection. */
  readonly #ports = new Map<string, number>();
  #streams: RpcWatchStream[] = [];

  constructor(cluster: SimulatedCluster, node: ClusterNode, isSlow = () => false) {
    this.name = `${node.host}#${node.counts.starts}`;
    this.#cluster = cluster;
    this.#node = node;
    this.#isSlow = isSlow;
  }

  async call(request: Request, timeoutMs: number, client = ""): Promise<Outcome> {
    const [cluster, node] = [this.#cluster, this.#node];
    if (request.kind === "alarm" || request.kind === "defragment") {
      return new MemberEndpoint(cluster, node, 0).call(request, timeoutMs);
    }
    cluster.calls += 1;
    const name = `${this.name} call ${cluster.calls}`;
    cluster.note(`${name}: ${briefly(request)}`);
    if (!this.#ports.has(client)) this.#ports.set(client, cluster.calls);
    const peer = { address: `client:${this.#ports.get(client)}`, isTls: false };
    let isBelieved = true;
    const forget = cluster.forwarded.onUntrusted(peer, node, () => void (isBelieved = false));
    const [method, bytes, decode] = exchangeOf(request);
    const origin = { peer, deadlineMs: node.process.monotonicMs() + timeoutMs };
    const path = `/etcdserverpb.${method}`;
    const answer = await new RpcCaller(cluster).call(node, path, bytes, timeoutMs, origin);
    forget();
    let outcome: Outcome =
      "error" in answer
        ? failureOf(answer.error)
        : { kind: "ok", response: decode(answer.response) };
    if (!isBelieved) outcome = { kind: "unknown", error: `not believed: ${outcomeText(outcome)}` };
    cluster.note(`${name} ${outcomeText(outcome)}`);
    return outcome;
  }

  watch(request: WatchRequest, handlers: WatchHandlers): WatchHandle {
    const { prng } = this.#cluster;
    this.#streams = this.#streams.filter(({ isOpen }) => isOpen);
    if (this.#streams.length > 0 && prng.chance(SHARED_STREAM_SHARE)) {
      return prng.pick(this.#streams).add(request, handlers);
    }
    const stream = new RpcWatchStream(this.#cluster, this.#node, this.#isSlow);
    this.#streams.push(stream);
    return stream.add(request, handlers);
  }

  /** The open streams that still await the creation or cancellation of a watch. */
  get waitingStreams(): string[] {
    return this.#streams.filter(({ isWaiting }) => isWaiting).map(({ name }) => name);
  }
}

function failureOf(error: string): Outcome {
  // Clients repeat even a write after this error, so it must have had no effect.
  if (error === errors.NoConnection.message) return { kind: "refused", error };
  // In gRPC, a deadline can pass at any point of a call.
  return error === errors.DeadlineExceeded.message ? { kind: "unknown", error } : outcomeOf(error);
}

function exchangeOf(request: Exclude<Request, { kind: "alarm" | "defragment" }>): Exchange {
  if (request.kind === "kv") return kvExchangeOf(request);
  if (request.kind === "compact") {
    const compaction = { revision: request.revision, physical: false };
    return ["KV/Compact", marshal(encodeCompactionRequest, compaction), headerAnswer];
  }
  const id = BigInt(request.lease);
  switch (request.kind) {
    case "grant": {
      const grant = { id, ttlSeconds: request.ttlSeconds };
      return ["Lease/LeaseGrant", marshal(encodeLeaseGrantRequest, grant), leaseAnswer];
    }
    case "revoke":
      return ["Lease/LeaseRevoke", marshal(encodeLeaseRevokeRequest, { id }), headerAnswer];
    case "keepAlive":
      return ["Lease/LeaseKeepAlive", marshal(encodeLeaseKeepAliveRequest, { id }), leaseAnswer];
  }
}

function kvExchangeOf(request: KvRequest): Exchange {
  const txn = txnOf(request);
  const op = plainOf(request) === undefined ? undefined : txn.success[0];
  switch (op?.kind) {
    case "range":
      return [
        "KV/Range",
        marshal(encodeRangeRequest, op.range),
        (bytes) => rangeAnswer(decodeRangeResponse(bytes)),
      ];
    case "put":
      return [
        "KV/Put",
        marshal(encodePutRequest, op.put),
        (bytes) => responseOf({ kind: "put", put: decodePutResponse(bytes) }),
      ];
    case "deleteRange":
      return [
        "KV/DeleteRange",
        marshal(encodeDeleteRangeRequest, op.deleteRange),
        (bytes) =>
          responseOf({ kind: "deleteRange", deleteRange: decodeDeleteRangeResponse(bytes) }),
      ];
    default:
      return [
        "KV/Txn",
        marshal(encodeTxnRequest, txn),
        (bytes) => txnAnswer(decodeTxnResponse(bytes)),
      ];
  }
}

function headerAnswer(bytes: Buffer): Response {
  return plain(decodeHeaderOf(bytes).revision);
}

function leaseAnswer(bytes: Buffer): Response {
  return plain(decodeHeaderOf(bytes).revision, decodeLeaseGrantResponse(bytes).ttlSeconds);
}
