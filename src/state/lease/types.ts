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
  /** The TTL that the lease was granted with, or 0 if there is no such lease. */
  grantedTtlSeconds(id: bigint): number;

  /** Creates a lease, or returns an error and changes nothing. A TTL below 1 is raised to 1. */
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
   * Starts the deadlines of all leases. Each lease gets its checkpointed remaining TTL, or else its
   * full TTL, plus `extendMs`. With 1,000 leases or more, deadlines are spread to at most 750 per
   * second (LE-09). `areCheckpointsStale` ignores the checkpoints; set it if etcd may have renewed
   * the leases since they were stored.
   */
  promote(nowMs: number, extendMs: number, areCheckpointsStale?: boolean): void;
  /** Forgets all deadlines (LE-10). */
  demote(): void;
  /**
   * Restarts the lease's deadline, and returns its TTL in seconds. Returns 0 if the lease is
   * unknown or expired, or this member is not primary (LE-04). If `needsCheckpointClear(id)` is
   * true afterwards, the caller must then propose a checkpoint of 0 for this lease, and answer the
   * client only once it is applied.
   */
  renew(id: bigint, nowMs: number): number;
  /**
   * Whether the lease has a checkpoint stored or in flight. After a failover, the new leader would
   * use that older remaining TTL, and expire a renewed lease too early.
   */
  needsCheckpointClear(id: bigint): boolean;
  /** The lease's remaining and granted TTL, or undefined if there is no such lease. */
  timeToLive(id: bigint, nowMs: number): LeaseTimeToLive | undefined;
  /** All lease IDs, earliest expiry first (LE-06). */
  list(nowMs: number): bigint[];
  /**
   * Returns at most `limit` expired leases, for which the caller proposes revocations. One that
   * still exists REVOKE_RETRY_MS later is returned again (LE-08). Also starts the deadlines of
   * newly granted leases, so call it at least every 500 ms.
   */
  expired(nowMs: number, limit: number): bigint[];
  /**
   * Returns at most `limit` checkpoints (remaining TTLs of leases) that are due. The caller
   * proposes them as one LeaseCheckpoint entry.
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
