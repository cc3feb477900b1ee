/** One lease of a guard, and the requests that read and write the keys attached to it. */
import { compare, op } from "../txn.ts";
import type { CallOptions, KeyValue, ResponseHeader } from "../types.ts";
import { type Beat, parseBeat } from "./heartbeat.ts";
import {
  rangesOf,
  type RegistryKeys,
  registryKeys,
  type Settled,
  settledMsOf,
} from "./registry.ts";
import type { GuardClient, MonitorOptions, Snapshot } from "./types.ts";

/** The result of one read: the guarded keys and the guards' coordination keys, at one revision. */
export interface Reading extends Snapshot {
  readonly header: ResponseHeader;
  readonly registration: KeyValue | undefined;
  readonly barrierRevision: number;
  readonly settledMs: number;
  readonly beat: Beat | undefined;
  readonly lockHolder: KeyValue | undefined;
  readonly isQueuedForLock: boolean;
}

export class GuardSession {
  readonly lease: bigint;
  readonly registrationKey: string;
  /**
   * This guard's key in the lock's queue. It is named as etcd's clients name theirs, so `etcdctl
   * lock` waits in the same queue.
   */
  readonly lockKey: string | undefined;
  /** When the last successful grant or renewal was sent. */
  renewedAtMs: number;
  /** When the guard's registration key was first known to exist; undefined before that. */
  registeredAtMs: number | undefined = undefined;
  /** Whether the lock key may exist. */
  hasAskedForLock = false;
  /** The newest known value of the guard's registration key. */
  #stored = { value: "", revision: 0 };
  #createRevision: number | undefined = undefined;
  readonly #client: GuardClient;
  readonly #options: MonitorOptions;
  readonly #keys: RegistryKeys;

  constructor(client: GuardClient, options: MonitorOptions, lease: bigint, grantedAtMs: number) {
    const id = lease.toString(16);
    this.#client = client;
    this.#options = options;
    this.#keys = registryKeys(options.registryPrefix);
    this.lease = lease;
    this.renewedAtMs = grantedAtMs;
    this.registrationKey = `${this.#keys.guards}${id}`;
    this.lockKey = options.lock === undefined ? undefined : `${options.lock}/${id}`;
  }

  hasStored(registration: string): boolean {
    return this.#stored.value === registration;
  }

  /**
   * Returns whether a read shows that the guard's registration key exists, and has not been deleted
   * and created again. If so, records the key's value.
   */
  confirm({ registration, revision }: Reading): boolean {
    this.#createRevision ??= registration?.createRevision;
    if (registration === undefined || registration.createRevision !== this.#createRevision) {
      return false;
    }
    this.#noteStored(registration.value.toString(), revision);
    return true;
  }

  /**
   * Records the registration key's value, unless a value from a later revision is already known.
   * That can happen because retried writes commit in any order.
   */
  #noteStored(value: string, revision: number): void {
    if (revision > this.#stored.revision) this.#stored = { value, revision };
  }

  /** Writes the guard's registration key, and resolves with the revision of the write. */
  async publish(registration: string, call: CallOptions): Promise<number> {
    const success = [op.put(this.registrationKey, registration, { lease: this.lease })];
    const { header } = await this.#client.kv.commit({ compare: [], success, failure: [] }, call);
    this.#noteStored(registration, header.revision);
    return header.revision;
  }

  async queueForLock(lockKey: string, call: CallOptions): Promise<void> {
    this.hasAskedForLock = true;
    const isAbsent = compare.createRevision(lockKey, "=", 0);
    const success = [op.put(lockKey, this.#options.name, { lease: this.lease })];
    await this.#client.kv.commit({ compare: [isAbsent], success, failure: [] }, call);
  }

  async markSettled(settled: Settled, call: CallOptions): Promise<void> {
    const isIntact = compare.createRevision(this.registrationKey, "=", this.#createRevision ?? -1);
    const success = [op.put(this.#keys.settled, JSON.stringify(settled))];
    await this.#client.kv.commit({ compare: [isIntact], success, failure: [] }, call);
  }

  async read(serializable: boolean, call: CallOptions): Promise<Reading> {
    const { key, isPrefix, lock } = this.#options;
    const { barrier, settled, heartbeat } = this.#keys;
    const success = [
      op.get(key, { prefix: isPrefix, serializable }),
      ...[this.registrationKey, barrier, settled, heartbeat].map((name) => {
        return op.get(name, { serializable });
      }),
    ];
    if (this.lockKey !== undefined) {
      const oldest = { sortTarget: "create", sortOrder: "ascend", limit: 1 } as const;
      success.push(op.get(`${lock}/`, { ...oldest, prefix: true, serializable }));
      success.push(op.get(this.lockKey, { serializable }));
    }
    const response = await this.#client.kv.commit(
      { compare: [], success, failure: [] },
      { ...call, withIncarnation: true },
    );
    const { header, incarnation } = response;
    const [guarded = [], ...others] = rangesOf(response);
    const [registration, barrierKv, settledKv, beatKv, lockHolder, queued] = others.map(
      (kvs) => kvs[0],
    );
    const values = guarded
      .map((kv) => [kv.key.toString(), kv.value] as const)
      .filter(([name]) => !isCoordinationKey(this.#options, name));
    return {
      header,
      revision: header.revision,
      incarnation,
      values: new Map(values),
      registration,
      barrierRevision: barrierKv?.modRevision ?? 0,
      settledMs: settledMsOf(settledKv, incarnation),
      beat: parseBeat(beatKv),
      lockHolder,
      isQueuedForLock: queued !== undefined,
    };
  }
}

/**
 * Whether `key` is a registry or lock key. These are not treated as configuration, even if they are
 * under a guarded prefix.
 */
export function isCoordinationKey({ registryPrefix, lock }: MonitorOptions, key: string): boolean {
  return key.startsWith(registryPrefix) || (lock !== undefined && key.startsWith(`${lock}/`));
}
