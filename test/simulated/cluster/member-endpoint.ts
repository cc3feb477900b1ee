/** A simulated member as a traffic endpoint: turns requests into proposals and reads. */
import { SlicedTask } from "#base";
import { EtcdError } from "#errors";
import { AlarmAction, AlarmType, decodeWatchResponse, type RaftOperation } from "#wire";
import { readRange } from "../../support/fixtures/read-range.ts";
import type { Endpoint, WatchHandle, WatchHandlers } from "../../support/model/endpoint.ts";
import type {
  KvRequest,
  Outcome,
  Request,
  Response,
  WatchRequest,
} from "../../support/model/history.ts";
import { briefly, outcomeText, responseText, watchText } from "./call-text.ts";
import type { SimulatedCluster } from "./harness.ts";
import {
  createOf,
  eventsOf,
  opOf,
  outcomeOf,
  plain,
  rangeAnswer,
  rangeOf,
  responseOf,
  txnAnswer,
  txnOf,
} from "./model-messages.ts";
import type { ClusterMember, ClusterNode } from "./node.ts";

/** Longest time for which a watch client applies backpressure. */
export const DRAIN_MAX_MS = 400;

export class MemberEndpoint implements Endpoint {
  readonly name: string;
  readonly #cluster: SimulatedCluster;
  readonly #node: ClusterNode;
  /** Fraction of watch responses after which the client applies backpressure for a while. */
  readonly #slowness: number;

  constructor(cluster: SimulatedCluster, node: ClusterNode, slowness: number) {
    this.name = node.host;
    this.#cluster = cluster;
    this.#node = node;
    this.#slowness = slowness;
  }

  async call(request: Request, timeoutMs: number): Promise<Outcome> {
    const cluster = this.#cluster;
    cluster.calls += 1;
    const number = cluster.calls;
    cluster.note(`${this.name} call ${number}: ${briefly(request)}`);
    const answer = await this.#attempt(request, timeoutMs);
    // Ignore the response of a member whose injected divergence is not yet detected.
    const outcome: Outcome = this.#node.mayLie
      ? { kind: "unknown", error: `not believed: ${outcomeText(answer)}` }
      : answer;
    cluster.note(`${this.name} call ${number} ${outcomeText(outcome)}`);
    return outcome;
  }

  #attempt(request: Request, timeoutMs: number): Promise<Outcome> {
    const asked = this.#ask(request).then((response): Outcome => {
      if (response instanceof EtcdError) return outcomeOf(response);
      return { kind: "ok", response };
    }, outcomeOf);
    return new Promise((resolve, reject) => {
      const give = (): void => resolve({ kind: "unknown", error: "no answer in time" });
      const timer = this.#cluster.time.after(timeoutMs, give);
      asked.then(resolve, reject).finally(() => timer.cancel());
    });
  }

  async #ask(request: Request): Promise<Response | EtcdError> {
    const { member } = this.#node;
    if (member === undefined) throw new Error("no process");
    switch (request.kind) {
      case "kv":
        return this.#kv(member, request);
      case "grant": {
        const id = BigInt(request.lease);
        const { ttlSeconds } = request;
        const ttl = member.leases.effectiveTtlSeconds(ttlSeconds);
        return this.#propose({ kind: "leaseGrant", leaseGrant: { id, ttlSeconds: ttl } });
      }
      case "revoke":
        return this.#propose({ kind: "leaseRevoke", leaseRevoke: { id: BigInt(request.lease) } });
      case "keepAlive": {
        const id = BigInt(request.lease);
        const ttlSeconds = await this.#cluster.ask<number>(this.#node, (at, waiter) =>
          at.leases.keepAlive(id, waiter),
        );
        return plain(0, ttlSeconds);
      }
      case "compact": {
        const compaction = { revision: request.revision, physical: false };
        return this.#propose({ kind: "compaction", compaction });
      }
      case "alarm":
        return request.isRaised ? this.#raise(member) : this.#disarm(member);
      default:
        await this.#node.whileRunning(member.maintenance.defragment());
        return plain(0);
    }
  }

  #raise({ id }: ClusterMember): Promise<Response> {
    const alarm = { action: AlarmAction.ACTIVATE, memberId: id, alarm: AlarmType.NOSPACE };
    return this.#propose({ kind: "alarm", alarm });
  }

  async #disarm(member: ClusterMember): Promise<Response> {
    await this.#cluster.ask<void>(this.#node, (at, waiter) => at.readIndex(waiter));
    for (const { memberId, alarm } of member.alarms()) {
      if (alarm !== AlarmType.NOSPACE) continue;
      await this.#propose({
        kind: "alarm",
        alarm: { action: AlarmAction.DEACTIVATE, memberId, alarm },
      });
    }
    return plain(0);
  }

  async #propose(operation: RaftOperation): Promise<Response> {
    return responseOf(await this.#cluster.propose(this.#node, operation));
  }

  /** Serves a KV request in the same way as src/api/rpc/kv.ts. */
  #kv(member: ClusterMember, request: KvRequest): Promise<Response | EtcdError> {
    const [first] = request.success;
    const isPlain = request.compares.length === 0 && request.success.length === 1;
    if (isPlain && first?.kind === "range") {
      const wire = rangeOf(first, request.isSerializable);
      return this.#read(member, request, () => {
        const range = readRange(member, wire);
        return range instanceof EtcdError ? range : rangeAnswer(range);
      });
    }
    if (isPlain && first !== undefined) {
      const op = opOf(first, false);
      if (op.kind === "put") return this.#propose({ kind: "put", put: op.put });
      if (op.kind === "deleteRange") {
        return this.#propose({ kind: "deleteRange", deleteRange: op.deleteRange });
      }
    }
    const txn = txnOf(request);
    const operations = [...request.success, ...request.failure];
    if (!operations.every(({ kind }) => kind === "range"))
      return this.#propose({ kind: "txn", txn });
    return this.#read(member, request, () => {
      const answer = SlicedTask.finish(member.kv.readTxn(txn));
      return answer instanceof EtcdError ? answer : txnAnswer(answer);
    });
  }

  async #read(
    member: ClusterMember,
    request: KvRequest,
    look: () => Response | EtcdError,
  ): Promise<Response | EtcdError> {
    if (request.isSerializable) return look();
    return this.#cluster.ask<Response | EtcdError>(this.#node, (_at, waiter) =>
      member.readIndex({
        // Read synchronously in the ReadIndex callback, as the gRPC services do.
        done: () => waiter.done(look()),
        refused: (error) => waiter.refused(error),
      }),
    );
  }

  watch(request: WatchRequest, handlers: WatchHandlers): WatchHandle {
    const { member, process } = this.#node;
    if (member === undefined) throw new Error(`${this.name} has no process`);
    this.#cluster.calls += 1;
    const number = `watch ${this.#cluster.calls}`;
    this.#cluster.note(`${this.name} ${number}: ${watchText(request)}`);
    let isOpen = true;
    const isFull = (): boolean => {
      if (!this.#cluster.prng.chance(this.#slowness)) return false;
      const delayMs = 1 + this.#cluster.prng.below(DRAIN_MAX_MS);
      void process.after(delayMs, () => stream.ready());
      return true;
    };
    const tell = (revision: number, more: Partial<Parameters<WatchHandlers["response"]>[0]>) => {
      const response = { ...EMPTY_RESPONSE, revision, ...more };
      const { trace, nowMs } = this.#cluster;
      if (trace.isRead) trace.detail(nowMs, `${this.name} ${number}: ${responseText(response)}`);
      if (isOpen) handlers.response(response);
      return !isFull();
    };
    const stream = member.kv.openWatchStream({
      hasCapacity: () => true,
      created: (_id, revision) => {
        if (isOpen) handlers.created(revision);
        return true;
      },
      refused: (_reason, revision) => tell(revision, { isCanceled: true }),
      canceled: (_id, revision, compactRevision) =>
        tell(revision, { isCanceled: true, compactRevision }),
      events: (_id, revision, bytes, isFragment) =>
        tell(revision, { events: eventsOf(decodeWatchResponse(bytes)), isFragment }),
      progress: (_id, revision) => tell(revision, { isProgress: true }),
      ended: () => end(),
    });
    const end = (): void => {
      if (isOpen) handlers.ended();
      isOpen = false;
      forget();
    };
    const forget = this.#node.onStrike(end);
    process.onEnd(end);
    stream.create(createOf(request));
    return {
      requestProgress: () => stream.requestProgress(),
      close: () => {
        isOpen = false;
        forget();
        stream.close();
      },
    };
  }
}

const EMPTY_RESPONSE = {
  revision: 0,
  events: [],
  isProgress: false,
  isFragment: false,
  isCanceled: false,
  compactRevision: 0,
};
