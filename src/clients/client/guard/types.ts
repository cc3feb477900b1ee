/** Types shared by the guard in a program (`client.guard`) and `holdfast guard`. */
import type { Clock, Timers } from "#io";
import type { Kv } from "../kv.ts";
import type { Lease } from "../lease.ts";
import type { Watch, WatchOptions } from "../watch.ts";

/** The part of `Client` that guards use. The simulator supplies its own. */
export interface GuardClient {
  readonly endpoints: readonly string[];
  readonly kv: Pick<Kv, "commit">;
  readonly lease: Pick<Lease, "grant" | "keepAliveOnce" | "revoke">;
  watch(key: string, options: WatchOptions): Pick<Watch, "created" | typeof Symbol.asyncIterator>;
}

export interface GuardRuntime {
  readonly client: GuardClient;
  /** This clock's monotonic time must include time that the machine spent suspended. */
  readonly clock: Clock;
  readonly timers: Pick<Timers, "after">;
}

/** How a guard proves freshness: by linearizable reads, or by local reads of a heartbeat key. */
export type GuardMethod = "quorum" | "heartbeat";

/**
 * A requirement on a guarded value. Set exactly one of `equals` and `notEquals`. The condition is
 * false if the key or field is missing. The text may be quoted as a JSON string. A field that is a
 * number, an array or an object is compared by its exact value, however it is spelled.
 */
export interface GuardCondition {
  /** The full key. Default: the guarded key. */
  readonly key?: string | undefined;
  /** A dotted path into the value, which must then be JSON: "primary.dc", "hosts.0". */
  readonly field?: string | undefined;
  /** The text that the value or field must equal. */
  readonly equals?: string | undefined;
  /** The text that the value or field must differ from. */
  readonly notEquals?: string | undefined;
}

export interface MonitorOptions {
  readonly key: string;
  readonly isPrefix: boolean;
  readonly conditions: readonly GuardCondition[];
  readonly method: GuardMethod;
  readonly maxStaleMs: number;
  /** The longest time from the decision to stop until the work has stopped. */
  readonly stopMs: number;
  /**
   * Whether the work keeps running on old values after they change. A switchover then cannot assume
   * that the work has stopped after some time.
   */
  readonly ignoresChanges: boolean;
  readonly name: string;
  readonly registryPrefix: string;
  readonly lock?: string | undefined;
  /** The guard reads its keys at least this often, whatever `maxStaleMs` is. */
  readonly pollMsMax?: number | undefined;
}

/** Values by full key. */
export type GuardValues = ReadonlyMap<string, Buffer>;

/** The guarded keys at one revision of the store. */
export interface Snapshot {
  readonly values: GuardValues;
  readonly revision: number;
  readonly incarnation: string | undefined;
}

/**
 * Why guarded work must not run.
 *
 * - `unreachable`: no read reached a quorum in time.
 * - `rejected`: the cluster refused a request, as when a permission is missing or it is full.
 * - `heartbeat-stalled`: the heartbeat key has stopped changing.
 * - `member-lagging`: the local member is behind, and no quorum read succeeded.
 * - `cluster-reset`: the cluster was wiped or restored.
 * - `registration-lost`: the guard's registration expired or was deleted.
 * - `key-missing`: a guarded key does not exist.
 * - `condition-false`: a condition does not hold.
 * - `lock-held`: another client holds the lock.
 * - `lock-lost`: the guard no longer holds its lock.
 * - `changed`: a guarded value has changed.
 */
export type GuardReason =
  | "unreachable"
  | "rejected"
  | "heartbeat-stalled"
  | "member-lagging"
  | "cluster-reset"
  | "registration-lost"
  | "key-missing"
  | "condition-false"
  | "lock-held"
  | "lock-lost"
  | "changed";

export interface Permit {
  readonly isPermitted: true;
  readonly snapshot: Snapshot;
  /** The monotonic time at which the guarded values count as stale. */
  readonly expiresAtMs: number;
  /** The fencing token, if a lock is held: it grows with each holder. */
  readonly token: number | undefined;
}

export interface Denial {
  readonly isPermitted: false;
  readonly reason: GuardReason;
  /** One line for an operator. */
  readonly detail: string;
}

export type GuardDecision = Permit | Denial;

export function deny(reason: GuardReason, detail: string): Denial {
  return { isPermitted: false, reason, detail };
}
