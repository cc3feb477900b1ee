/**
 * A model of a cluster for the guard's simulation: one history, members that lag behind it, leases,
 * and links that delay, lose and reorder requests and responses.
 */
import type { Prng } from "#base";
import type { GuardClient, GuardRuntime } from "#client/guard";
import {
  type CallOptions,
  ClientError,
  type KeyValue,
  type Op,
  type ResponseHeader,
  type TxnParts,
  type TxnResponse,
  type TxnResult,
  type WatchBatch,
} from "#client";
import { Code, errors } from "#errors";
import type { Clock, Timer } from "#io";
import { ManualTime } from "#fakes";

interface Version {
  readonly atMs: number;
  readonly revision: number;
  readonly pairs: ReadonlyMap<string, KeyValue>;
}

/** Virtual time in which promises settle between any two timers. */
export class SimulatedTime extends ManualTime {
  async run(ms: number, isDone: () => boolean = () => false): Promise<void> {
    const endMs = this.monotonicMs() + ms;
    for (;;) {
      await new Promise((resolve) =>
        process.nextTick(() => queueMicrotask(() => process.nextTick(resolve))),
      );
      const nowMs = this.monotonicMs();
      if (nowMs >= endMs || isDone()) return;
      this.advance(Math.min(this.nextDueMs ?? endMs, endMs) - nowMs);
    }
  }
}

export class SimulatedStore {
  readonly time: SimulatedTime;
  readonly listeners = new Set<(kv: KeyValue) => void>();
  #incarnation: number | undefined;
  #versions: Version[] = [{ atMs: 0, revision: 1, pairs: new Map() }];
  #leases = new Map<bigint, { ttlSeconds: number; timer: Timer }>();
  #lastLease = 0n;

  /** With `hasIncarnation`, responses reveal a wipe, as Holdfast's do. etcd's do not. */
  constructor(time: SimulatedTime, hasIncarnation: boolean) {
    this.time = time;
    this.#incarnation = hasIncarnation ? 1 : undefined;
  }

  get #head(): Version {
    return this.#versions.at(-1) as Version;
  }

  get header(): ResponseHeader {
    return { clusterId: 1n, memberId: 1n, revision: this.#head.revision, raftTerm: 1 };
  }

  put(key: string, value: string): void {
    const success: Op[] = [{ kind: "put", key, value, put: {} }];
    this.commit({ compare: [], success, failure: [] }, 0);
  }

  /** Restores the store's state at `atMs`; 0 is a wipe. The cluster ID stays the same. */
  restore(atMs: number): void {
    const { revision, pairs } = this.#versionAt(atMs);
    this.#versions = [{ atMs: 0, revision, pairs }];
    if (this.#incarnation !== undefined) this.#incarnation += 1;
    for (const { timer } of this.#leases.values()) timer.cancel();
    this.#leases.clear();
    for (const { lease } of pairs.values()) if (lease !== 0n) this.#arm(lease, 20);
  }

  #versionAt(atMs: number): Version {
    return this.#versions.findLast((version) => version.atMs <= atMs) as Version;
  }

  commit(parts: TxnParts, lagMs: number): TxnResponse {
    const succeeded = parts.compare.every(({ key, operand }) => {
      const field = operand.kind === "modRevision" ? "modRevision" : "createRevision";
      return (this.#head.pairs.get(String(key))?.[field] ?? 0) === operand.value;
    });
    const ops = succeeded ? parts.success : parts.failure;
    const isLocal = ops.every((op) => op.kind === "get" && op.get.serializable === true);
    const revision = this.#head.revision + 1;
    const written = ops.flatMap((op): KeyValue[] => {
      if (op.kind !== "put") return [];
      const lease = op.put.lease ?? 0n;
      if (lease !== 0n && !this.#leases.has(lease)) throw leaseNotFound();
      const createRevision = this.#head.pairs.get(String(op.key))?.createRevision ?? revision;
      const [key, value] = [Buffer.from(op.key), Buffer.from(op.value)];
      return [{ key, value, lease, createRevision, modRevision: revision, version: 1 }];
    });
    this.#write(written, []);
    const version = isLocal ? this.#versionAt(this.time.monotonicMs() - lagMs) : this.#head;
    const header = { ...this.header, revision: version.revision };
    const responses = ops.map((op): TxnResult => {
      if (op.kind !== "get") return { kind: "put", put: { header, prevKv: undefined } };
      const name = String(op.key);
      const kvs = op.get.prefix
        ? [...version.pairs].filter(([key]) => key.startsWith(name)).map(([, kv]) => kv)
        : [version.pairs.get(name) ?? []].flat();
      kvs.sort((a, b) => a.createRevision - b.createRevision);
      return { kind: "range", range: { header, kvs, more: false, count: kvs.length } };
    });
    return { header, succeeded, responses, incarnation: this.#incarnation?.toString() };
  }

  #write(written: readonly KeyValue[], deleted: readonly KeyValue[]): void {
    if (written.length + deleted.length === 0) return;
    const pairs = new Map(this.#head.pairs);
    for (const kv of written) pairs.set(kv.key.toString(), kv);
    for (const kv of deleted) pairs.delete(kv.key.toString());
    const revision = this.#head.revision + 1;
    this.#versions.push({ atMs: this.time.monotonicMs(), revision, pairs });
    for (const kv of [...written, ...deleted]) for (const tell of this.listeners) tell(kv);
  }

  grant(ttlSeconds: number): bigint {
    this.#lastLease += 1n;
    this.#arm(this.#lastLease, ttlSeconds);
    return this.#lastLease;
  }

  renew(id: bigint): number {
    const lease = this.#leases.get(id);
    if (lease === undefined) throw leaseNotFound();
    this.#arm(id, lease.ttlSeconds);
    return lease.ttlSeconds;
  }

  revoke(id: bigint): void {
    this.#leases.get(id)?.timer.cancel();
    if (!this.#leases.delete(id)) throw leaseNotFound();
    const attached = [...this.#head.pairs.values()].filter(({ lease }) => lease === id);
    this.#write([], attached);
  }

  #arm(id: bigint, ttlSeconds: number): void {
    this.#leases.get(id)?.timer.cancel();
    const timer = this.time.after(ttlSeconds * 1000, () => this.revoke(id));
    this.#leases.set(id, { ttlSeconds, timer });
  }
}

function leaseNotFound(): ClientError {
  return new ClientError(errors.LeaseNotFound.code, errors.LeaseNotFound.message);
}

/** A process with its own clock and its own link to the store. Tests set the fields. */
export class SimulatedHost implements GuardRuntime {
  /** Nothing gets through in either direction. */
  isCut = false;
  /** The local member serves serializable reads, and nothing else. */
  hasQuorum = true;
  lagMs = 0;
  latencyMs = 5;
  wallStepMs = 0;
  /** Timers and responses are delayed until this time, as for a stopped process. */
  pausedUntilMs = 0;
  readonly clock: Clock;
  readonly timers: GuardRuntime["timers"];
  readonly client: GuardClient;
  /** How many requests needed a quorum. */
  quorumRequests = 0;
  readonly #store: SimulatedStore;
  readonly #random: Prng;

  constructor(store: SimulatedStore, random: Prng) {
    this.#store = store;
    this.#random = random;
    const { time } = store;
    const bootMs = random.below(1e9);
    const rate = 1 + (random.below(801) - 400) / 1e6;
    this.clock = {
      monotonicMs: () => bootMs + time.monotonicMs() * rate,
      wallMs: () => time.wallMs() + this.wallStepMs,
    };
    this.timers = { after: (delayMs, run) => this.#after(delayMs / rate, run) };
    this.client = this.#makeClient();
  }

  #after(delayMs: number, run: () => void): Timer {
    const { time } = this.#store;
    const fire = (): void => {
      const pauseMs = this.pausedUntilMs - time.monotonicMs();
      if (pauseMs > 0) timer = time.after(pauseMs + this.#random.below(5), fire);
      else run();
    };
    let timer = time.after(delayMs, fire);
    return { cancel: () => timer.cancel() };
  }

  #makeClient(): GuardClient {
    const store = this.#store;
    return {
      endpoints: ["local"],
      kv: {
        commit: (parts, call) => {
          const isLocal = call?.endpoint === "local";
          return this.#request(call, isLocal, () => store.commit(parts, this.lagMs));
        },
      },
      lease: {
        grant: (ttlSeconds, call) => {
          return this.#request(call, false, () => {
            return { header: store.header, id: store.grant(ttlSeconds), ttlSeconds };
          });
        },
        keepAliveOnce: (id, call) => {
          return this.#request(call, false, () => {
            return { header: store.header, id, ttlSeconds: store.renew(id) };
          });
        },
        revoke: (id, call) => {
          return this.#request(call, false, () => {
            store.revoke(id);
            return { header: store.header };
          });
        },
      },
      watch: (key, { prefix, signal }) => {
        const batches = this.#batches(key, prefix === true, signal);
        const created = Promise.resolve(store.header);
        return { created, [Symbol.asyncIterator]: () => batches as never };
      },
    };
  }

  /** A watch that may drop events, since guards must be safe without them. */
  async *#batches(
    key: string,
    isPrefix: boolean,
    signal?: AbortSignal,
  ): AsyncGenerator<WatchBatch> {
    let deliver: (kv: KeyValue) => void = () => undefined;
    const listener = (kv: KeyValue): void => {
      const name = kv.key.toString();
      if (this.isCut || !this.hasQuorum || !(isPrefix ? name.startsWith(key) : name === key))
        return;
      this.#after(this.lagMs + this.#delayMs(), () => deliver(kv));
    };
    this.#store.listeners.add(listener);
    signal?.addEventListener("abort", () => this.#store.listeners.delete(listener));
    for (;;) {
      const kv = await new Promise<KeyValue>((resolve) => (deliver = resolve));
      const events = [{ type: "put", kv, prevKv: undefined }] as const;
      yield { kind: "events", header: this.#store.header, events };
    }
  }

  #delayMs(): number {
    return 1 + this.#random.below(this.latencyMs);
  }

  #request<T>(call: CallOptions | undefined, isLocal: boolean, execute: () => T): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const deadline = this.#after(call?.timeoutMs ?? 10_000, () => {
      reject(new ClientError(Code.DEADLINE_EXCEEDED, "context deadline exceeded"));
    });
    const respond = (settle: () => void): void => {
      this.#after(this.#delayMs(), () => {
        if (this.isCut) return;
        deadline.cancel();
        settle();
      });
    };
    if (!isLocal) this.quorumRequests += 1;
    // A request can be executed after its caller has given up.
    this.#store.time.after(this.#delayMs(), () => {
      if (this.isCut || !(isLocal || this.hasQuorum)) return;
      try {
        const response = execute();
        respond(() => resolve(response));
      } catch (error) {
        respond(() => reject(error));
      }
    });
    return promise;
  }
}
