/** Implements `Store`, the subnet logic's access to etcd, with the client library. */
import { errorText } from "#base";
import { type Client, ClientError, compare, type KeyValue, type Op, op } from "#client";
import { Code } from "#errors";
import {
  type SubnetEntry,
  type SubnetListing,
  type Store,
  StoreError,
  type WatchHandler,
  type Write,
} from "./store.ts";

export const DEFAULT_PREFIX = "/coreos.com/network";

/** The prefix with single slashes and a trailing one, such as "/coreos.com/network/". */
export function namespaceOf(prefix: string): string {
  return `${prefix}/`.replace(/\/+/g, "/");
}

const CALL = { failFast: true, requireLeader: true } as const;

export class EtcdStore implements Store {
  readonly #open: () => Client;
  readonly #isShared: boolean;
  readonly #namespace: string;
  #client: Client | undefined;
  #isClosed = false;

  /**
   * `client` is a client to use, or a function that creates one. With a function, a new client is
   * created after each failure to connect. The old client's reconnect backoff could take seconds,
   * and hosts must restore their leases quickly when etcd comes back without its data.
   */
  constructor(client: Client | (() => Client), prefix: string) {
    this.#open = typeof client === "function" ? client : () => client;
    this.#isShared = typeof client !== "function";
    this.#namespace = namespaceOf(prefix);
  }

  list(key?: string): Promise<SubnetListing> {
    return this.#call(async (client) => {
      const isAll = key === undefined;
      const options = { ...CALL, prefix: isAll, withIncarnation: isAll };
      const { header, kvs, incarnation } = await client.kv.get(this.#key(key ?? ""), options);
      return { revision: header.revision, incarnation, entries: kvs.map((kv) => this.#entry(kv)) };
    });
  }

  readAt(key: string, revision: number): Promise<SubnetEntry | undefined | "compacted"> {
    return this.#call(async (client) => {
      try {
        const [kv] = (await client.kv.get(this.#key(key), { ...CALL, revision })).kvs;
        return kv && this.#entry(kv);
      } catch (error) {
        if (error instanceof ClientError && error.id === "Compacted") return "compacted";
        throw error;
      }
    });
  }

  isUnchanged(revision: number, count: number): Promise<boolean> {
    return this.#call(async (client) => {
      const { responses } = await client.kv
        .txn()
        .if(compare.modRevision(this.#namespace, "<", revision + 1, { prefix: true }))
        .andThen(op.get(this.#namespace, { prefix: true, countOnly: true }))
        .commit(CALL);
      return responses[0]?.kind === "range" && responses[0].range.count === count;
    });
  }

  commit(writes: readonly Write[]): Promise<number | undefined> {
    return this.#call(async (client) => {
      const success = writes.map((write) => this.#nested(write));
      const response = await client.kv.commit({ compare: [], success, failure: [] }, CALL);
      const isApplied = response.responses.some((one) => one.kind === "txn" && one.txn.succeeded);
      return isApplied ? response.header.revision : undefined;
    });
  }

  grant(ttlSeconds: number): Promise<bigint> {
    return this.#call(async (client) => (await client.lease.grant(ttlSeconds, CALL)).id);
  }

  renew(leaseId: bigint): Promise<boolean> {
    return this.#call(async (client) => {
      try {
        await client.lease.keepAliveOnce(leaseId, CALL);
        return true;
      } catch (error) {
        if (error instanceof ClientError && error.id === "LeaseNotFound") return false;
        throw error;
      }
    });
  }

  /** Seconds until the lease expires; undefined if it has already expired. */
  timeToLive(leaseId: bigint): Promise<number | undefined> {
    return this.#call(async (client) => {
      const { ttlSeconds } = await client.lease.timeToLive(leaseId, CALL);
      return ttlSeconds < 0 ? undefined : ttlSeconds;
    });
  }

  watch(from: SubnetListing, handler: WatchHandler): { cancel(): void } {
    if (this.#isClosed) throw new StoreError("the client is closed");
    this.#client ??= this.#open();
    const options = {
      prefix: true,
      startRevision: from.revision + 1,
      incarnation: from.incarnation,
    };
    const watch = this.#client.watch(this.#namespace, options);
    let isCancelled = false;
    const deliver = async (): Promise<void> => {
      for await (const { events } of watch) {
        if (isCancelled) return;
        handler.events(
          events.map(({ type, kv }) => {
            const entry = this.#entry(kv);
            const revision = kv.modRevision;
            return { key: entry.key, revision, entry: type === "put" ? entry : undefined };
          }),
        );
      }
    };
    deliver().catch((error: unknown) => {
      if (!isCancelled) handler.ended(errorText(error));
    });
    return {
      cancel: () => {
        isCancelled = true;
        watch.cancel();
      },
    };
  }

  reconnect(): void {
    this.#dropClient();
  }

  /**
   * Makes later calls fail. If the store created its own client, closes it, which also ends the
   * calls in progress. A client that was passed in stays open.
   */
  close(): void {
    this.#isClosed = true;
    this.#dropClient();
  }

  #dropClient(): void {
    if (!this.#isShared) this.#client?.close();
    this.#client = undefined;
  }

  async #call<T>(run: (client: Client) => Promise<T>): Promise<T> {
    if (this.#isClosed) throw new StoreError("the client is closed");
    const client = (this.#client ??= this.#open());
    try {
      return await run(client);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      // Reconnect after a timeout too. If this host's IP address has changed, the connection is
      // dead, and a timeout is the only sign of that.
      const isUnreachable =
        error.code === Code.DEADLINE_EXCEEDED ||
        (error.code === Code.UNAVAILABLE && error.detail !== undefined);
      if (isUnreachable && client === this.#client) this.#dropClient();
      const where = client.endpoints.join(",");
      throw new StoreError(`etcd at ${where}: ${error.detail ?? error.message}`, { cause: error });
    }
  }

  #nested({ conditions, puts = [], deletes = [] }: Write): Op {
    return op.txn({
      compare: conditions.map((one) =>
        "value" in one
          ? compare.value(this.#key(one.key), "=", one.value)
          : compare.modRevision(this.#key(one.key), "=", one.modRevision),
      ),
      success: [
        ...puts.map(({ key, value, leaseId }) => op.put(this.#key(key), value, { lease: leaseId })),
        ...deletes.map((key) => op.delete(this.#key(key))),
      ],
      failure: [],
    });
  }

  #key(key: string): string {
    return this.#namespace + key;
  }

  #entry({ key, value, createRevision, modRevision, lease }: KeyValue): SubnetEntry {
    const relative = key.toString().slice(this.#namespace.length);
    return { key: relative, value: value.toString(), createRevision, modRevision, leaseId: lease };
  }
}
