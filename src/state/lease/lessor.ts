/**
 * The lessor: tracks which leases exist and, on the primary, when they expire (deadlines.ts). The
 * key index tracks their attached keys (mvcc/lease-lists.ts).
 *
 * Bucket `lease`: 8 bytes big-endian id -> leasepb.Lease.
 */
import { type Backend, scanAll } from "#backend";
import { assert, LEASE_TTL_SECONDS_MAX, unlessMalformed } from "#base";
import { type EtcdError, errors } from "#errors";
import { decodeLeaseRecord, encodeLeaseRecord, type LeaseCheckpoint, marshal } from "#wire";
import { LeaseDeadlines } from "./deadlines.ts";
import { idOrder, type GrantedLease, newLease } from "./lease.ts";
import type { Lessor, LeaseTimeToLive } from "./types.ts";

/** Reads the table of leases. */
export function openLessor(backend: Backend): Lessor {
  const lessor = new StoredLessor(backend);
  for (const { value } of scanAll(backend, "lease")) lessor.restore(value);
  return lessor;
}

class StoredLessor implements Lessor {
  readonly #backend: Backend;
  readonly #leases = new Map<bigint, GrantedLease>();
  readonly #deadlines = new LeaseDeadlines();
  /** How many leases have a checkpoint. */
  #checkpointed = 0;
  /**
   * The lease that is being revoked. Deleting its keys can take many turns of the event loop, and
   * it must not be renewed meanwhile.
   */
  #revoking: bigint | undefined;
  isPrimary = false;

  constructor(backend: Backend) {
    this.#backend = backend;
  }

  restore(row: Buffer): void {
    const stored = unlessMalformed(() => decodeLeaseRecord(row));
    // Skip a malformed row: it passed its checksum, so another program wrote it that way.
    if (stored === undefined) return;
    this.#leases.set(stored.id, newLease(stored.id, stored.ttlSeconds, stored.remainingTtlSeconds));
    if (stored.remainingTtlSeconds > 0) this.#checkpointed += 1;
  }

  has(id: bigint): boolean {
    return this.#leases.has(id);
  }

  get size(): number {
    return this.#leases.size;
  }

  grantedTtlSeconds(id: bigint): number {
    return this.#leases.get(id)?.ttlSeconds ?? 0;
  }

  grant(id: bigint, ttlSeconds: number): EtcdError | undefined {
    if (id === 0n) return errors.LeaseNotFound;
    if (!(ttlSeconds <= LEASE_TTL_SECONDS_MAX)) return errors.LeaseTTLTooLarge;
    if (this.#leases.has(id)) return errors.LeaseExist;
    // Holdfast raises the TTL to the minimum before proposing (DV-06), but an etcd member may not.
    const lease = newLease(id, Math.max(1, ttlSeconds), 0);
    this.#backend.put("lease", leaseRowKey(id), marshal(encodeLeaseRecord, lease));
    this.#leases.set(id, lease);
    if (this.isPrimary) this.#deadlines.admit(lease);
    return undefined;
  }

  startRevoke(id: bigint): boolean {
    if (!this.#leases.has(id)) return false;
    this.#backend.delete("lease", leaseRowKey(id));
    this.#revoking = id;
    return true;
  }

  finishRevoke(id: bigint): void {
    const lease = this.#leases.get(id);
    assert(lease !== undefined, "lessor: a lease must exist until its revocation ends");
    this.#leases.delete(id);
    this.#revoking = undefined;
    if (lease.remainingTtlSeconds > 0) this.#checkpointed -= 1;
    this.#deadlines.drop(lease);
  }

  checkpoint(checkpoints: readonly LeaseCheckpoint[]): void {
    for (const { id, remainingTtlSeconds } of checkpoints) {
      const lease = this.#leases.get(id);
      if (lease === undefined) continue;
      const remaining = Math.max(0, Math.min(remainingTtlSeconds, lease.ttlSeconds));
      if (remaining > 0) lease.isCheckpointInFlight = false;
      if (remaining === lease.remainingTtlSeconds) continue;
      this.#checkpointed += Number(remaining > 0) - Number(lease.remainingTtlSeconds > 0);
      lease.remainingTtlSeconds = remaining;
      this.#backend.put("lease", leaseRowKey(id), marshal(encodeLeaseRecord, lease));
    }
  }

  promote(nowMs: number, extendMs: number, areCheckpointsStale = false): void {
    assert(extendMs >= 0, "lessor: promotion must not shorten leases");
    this.#deadlines.stopAll(this.#leases.values());
    this.#deadlines.startAll(this.#leases.values(), nowMs, extendMs, areCheckpointsStale);
    this.isPrimary = true;
  }

  demote(): void {
    this.isPrimary = false;
    this.#deadlines.stopAll(this.#leases.values());
  }

  renew(id: bigint, nowMs: number): number {
    if (!this.isPrimary || id === this.#revoking) return 0;
    const lease = this.#leases.get(id);
    if (lease === undefined) return 0;
    // An expired lease stays expired, since its revocation may already be proposed.
    if (lease.expiryMs <= nowMs) return 0;
    lease.renewIntervalMs = lease.renewedMs > 0 ? nowMs - lease.renewedMs : 0;
    lease.renewedMs = nowMs;
    this.#deadlines.start(lease, nowMs, nowMs + lease.ttlSeconds * 1_000);
    return lease.ttlSeconds;
  }

  needsCheckpointClear(id: bigint): boolean {
    const lease = this.#leases.get(id);
    return lease !== undefined && (lease.remainingTtlSeconds > 0 || lease.isCheckpointInFlight);
  }

  timeToLive(id: bigint, nowMs: number): LeaseTimeToLive | undefined {
    const lease = this.#leases.get(id);
    if (lease === undefined) return undefined;
    const grantedTtlSeconds = lease.ttlSeconds;
    if (lease.expiryMs === Number.POSITIVE_INFINITY) {
      return { ttlSeconds: grantedTtlSeconds, grantedTtlSeconds };
    }
    const ttlSeconds = Math.max(0, Math.floor((lease.expiryMs - nowMs) / 1_000));
    return { ttlSeconds, grantedTtlSeconds };
  }

  list(nowMs: number): bigint[] {
    if (this.isPrimary) this.#deadlines.startFresh(nowMs);
    const leases = [...this.#leases.values()];
    leases.sort((a, b) => (a.expiryMs === b.expiryMs ? idOrder(a, b) : a.expiryMs - b.expiryMs));
    return leases.map((lease) => lease.id);
  }

  expired(nowMs: number, limit: number): bigint[] {
    if (!this.isPrimary) return [];
    this.#deadlines.startFresh(nowMs);
    assert(this.#deadlines.size === this.size, "lessor: each lease must have one deadline");
    return this.#deadlines.expired(nowMs, limit);
  }

  dueCheckpoints(nowMs: number, limit: number): LeaseCheckpoint[] {
    if (!this.isPrimary) return [];
    this.#deadlines.startFresh(nowMs);
    return this.#deadlines.dueCheckpoints(nowMs, limit);
  }

  checkpointClears(limit: number): LeaseCheckpoint[] {
    const clears: LeaseCheckpoint[] = [];
    const count = this.isPrimary ? Math.min(limit, this.#checkpointed) : 0;
    for (const { id, remainingTtlSeconds } of this.#leases.values()) {
      if (clears.length === count) break;
      if (remainingTtlSeconds > 0) clears.push({ id, remainingTtlSeconds: 0 });
    }
    assert(clears.length === count, "lessor: the count of checkpoints must match the leases");
    return clears;
  }

  checkpointsDropped(checkpoints: readonly LeaseCheckpoint[]): void {
    for (const { id } of checkpoints) {
      const lease = this.#leases.get(id);
      if (lease !== undefined) lease.isCheckpointInFlight = false;
    }
  }
}

function leaseRowKey(id: bigint): Buffer {
  const key = Buffer.allocUnsafe(8);
  key.writeBigInt64BE(BigInt.asIntN(64, id));
  return key;
}
