/** What the subnet logic needs from etcd. All keys are relative to the network's prefix. */
import type { LeaseRecord } from "./format/lease.ts";

export type SubnetEntry = LeaseRecord;

export interface SubnetListing {
  readonly revision: number;
  /**
   * The cluster's incarnation ID, which changes when the store is wiped or restored. Undefined if
   * the server does not report it.
   */
  readonly incarnation: string | undefined;
  readonly entries: readonly SubnetEntry[];
}

/** A transaction compare on a key's value, or its mod revision (0: the key does not exist). */
export type Condition =
  | { readonly key: string; readonly value: string }
  | { readonly key: string; readonly modRevision: number };

/** A group of puts and deletes that is applied atomically if all its conditions hold. */
export interface Write {
  readonly conditions: readonly Condition[];
  readonly puts?: readonly Pick<SubnetEntry, "key" | "value" | "leaseId">[];
  readonly deletes?: readonly string[];
}

export interface StoreEvent {
  readonly key: string;
  readonly revision: number;
  /** The key's new entry, or undefined if the key was deleted. */
  readonly entry: SubnetEntry | undefined;
}

export interface WatchHandler {
  /** The events of one or more whole revisions. */
  events(events: readonly StoreEvent[]): void;
  /**
   * No more events will come: the revision was compacted, the cluster was wiped or restored, or the
   * watch failed.
   */
  ended(reason: string): void;
}

/** The store cannot be reached, or rejected the request. */
export class StoreError extends Error {}

/**
 * Access to one network's keys in etcd. Reads are linearizable. A failed call rejects with
 * StoreError.
 */
export interface Store {
  /** Reads all keys of the network, or only `key`. */
  list(key?: string): Promise<SubnetListing>;
  /** A key as it was at an earlier revision. */
  readAt(key: string, revision: number): Promise<SubnetEntry | undefined | "compacted">;
  /** Whether there are exactly `count` keys and none was written after `revision`. */
  isUnchanged(revision: number, count: number): Promise<boolean>;
  /** Applies each write whose conditions hold. Resolves to the revision if any was applied. */
  commit(writes: readonly Write[]): Promise<number | undefined>;
  grant(ttlSeconds: number): Promise<bigint>;
  /** Renews the lease. Resolves to false if the store does not know it. */
  renew(leaseId: bigint): Promise<boolean>;
  /** Drops the connection, which is dead if the host's address changed. Calls in progress fail. */
  reconnect(): void;
  /** Watches the network's keys for every change after the revision of `from`. */
  watch(from: SubnetListing, handler: WatchHandler): { cancel(): void };
}
