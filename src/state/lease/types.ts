/**
 * Lease interfaces. Replicated state (IDs, TTLs, checkpointed remaining TTLs) changes only through
 * apply. Deadlines exist only in the leader's memory, in milliseconds of a monotonic clock that the
 * caller supplies.
 */
import type { EtcdError } from "#errors";
import type { LeaseCheckpoint } from "#wire";

export interface LeaseTimeToLive {
  /** Whole seconds left, rounded down and never negative. The granted TTL if it has no deadline. */
  readonly ttlSeconds: number;
  readonly grantedTtlSeconds: number;
}

/** The replicated state. Only apply/ may call the mutating methods. */
export interface LeaseTable {
  has(id: bigint): boolean;
  readonly size: number;
  /** 0 when there is no such lease. */
  grantedTtlSeconds(id: bigint): number;

  /** Returns undefined on success; an error changes nothing. A TTL below 1 is raised to 1. */
  grant(id: bigint, ttlSeconds: number): EtcdError | undefined;
  /**
   * Deletes the lease's row; false when there is no such lease. The caller then deletes its keys,
   * and readers see the lease until `finishRevoke`.
   */
  startRevoke(id: bigint): boolean;
  finishRevoke(id: bigint): void;
  /** Stores remaining TTLs, ignoring unknown leases (LE-07). */
  checkpoint(checkpoints: readonly LeaseCheckpoint[]): void;
}

/** Expiry tracking on the leader. Nothing expires on other members. */
export interface LeaseClock {
  readonly isPrimary: boolean;
  /**
   * Starts the deadlines of all leases: the remaining time (stored or full) plus `extendMs`, spread
   * so that no second sees more than 750 of them when there are 1 000 leases or more (LE-09).
   * Checkpoints are stale if etcd may have renewed their leases since, and are then not used.
   */
  promote(nowMs: number, extendMs: number, areCheckpointsStale?: boolean): void;
  /** Forgets all deadlines (LE-10). */
  demote(): void;
  /**
   * Starts a new deadline. Returns the TTL in seconds, 0 when the lease is unknown, expired or this
   * member is not primary (LE-04). If `needsCheckpointClear(id)` holds after it, the answer to the
   * client waits until a checkpoint of 0 for this lease, proposed after this call, was applied.
   */
  renew(id: bigint, nowMs: number): number;
  /** True if a checkpoint is stored or in flight, which could cut a renewal short on failover. */
  needsCheckpointClear(id: bigint): boolean;
  /** Undefined when there is no such lease. */
  timeToLive(id: bigint, nowMs: number): LeaseTimeToLive | undefined;
  /** All lease IDs, earliest expiry first (LE-06). */
  list(): bigint[];
  /**
   * Returns at most `limit` expired leases, for which the caller proposes revocations. One that
   * still exists REVOKE_RETRY_MS later is returned again (LE-08). Also starts the deadlines of
   * newly granted leases, so call it at least every 500 ms.
   */
  expired(nowMs: number, limit: number): bigint[];
  /**
   * At most `limit` remaining times that should be replicated, for the caller to propose as one
   * LeaseCheckpoint entry.
   */
  dueCheckpoints(nowMs: number, limit: number): LeaseCheckpoint[];
  /** Returns at most `limit` checkpoints with a remaining TTL of 0, which clear the stored ones. */
  checkpointClears(limit: number): LeaseCheckpoint[];
  /**
   * Reports checkpoints that were certainly not proposed. Do not call if the outcome is unknown.
   */
  checkpointsDropped(checkpoints: readonly LeaseCheckpoint[]): void;
}

export interface Lessor extends LeaseTable, LeaseClock {}
