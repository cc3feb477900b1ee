/** A lease's replicated state and its local deadlines. Private to this module. */

export interface GrantedLease {
  readonly id: bigint;
  readonly ttlSeconds: number;
  /** The remaining TTL in the last checkpoint. 0 means no checkpoint, so the full TTL applies. */
  remainingTtlSeconds: number;

  /** When the lease expires; Infinity on a member that is not primary. */
  expiryMs: number;
  /** The lease's priority in the expiry heap. Invariant: <= expiryMs unless it has expired. */
  expiryWakeMs: number;
  expiryPosition: number;
  /** When the lease's remaining TTL is next checkpointed; Infinity while it has no deadline. */
  checkpointMs: number;
  /** The lease's priority in the checkpoint heap. Invariant: <= checkpointMs. */
  checkpointWakeMs: number;
  checkpointPosition: number;
  /**
   * Whether `dueCheckpoints` returned a checkpoint for this lease that is neither applied yet nor
   * known to be dropped.
   */
  isCheckpointInFlight: boolean;
  /** When the lease was last renewed; 0 = never on this leader. */
  renewedMs: number;
  /** The time between the lease's last two renewals; 0 = renewed less than twice. */
  renewIntervalMs: number;
}

export function newLease(
  id: bigint,
  ttlSeconds: number,
  remainingTtlSeconds: number,
): GrantedLease {
  return {
    id,
    ttlSeconds,
    remainingTtlSeconds,
    expiryMs: Number.POSITIVE_INFINITY,
    expiryWakeMs: Number.POSITIVE_INFINITY,
    expiryPosition: -1,
    checkpointMs: Number.POSITIVE_INFINITY,
    checkpointWakeMs: Number.POSITIVE_INFINITY,
    checkpointPosition: -1,
    isCheckpointInFlight: false,
    renewedMs: 0,
    renewIntervalMs: 0,
  };
}

export function idOrder(a: GrantedLease, b: GrantedLease): number {
  if (a.id === b.id) return 0;
  return a.id < b.id ? -1 : 1;
}
