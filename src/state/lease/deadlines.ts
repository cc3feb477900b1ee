/**
 * Tracks lease deadlines on the primary (the leader), in two heaps of wake-up times: for expiry and
 * for checkpoints.
 *
 * A renewal only stores the new deadline in the lease. The lease's heap positions are corrected
 * later, when its old wake-up time arrives. A keep-alive therefore costs no heap operation, and a
 * lease is repositioned only once per wake-up. All times are milliseconds of the caller's monotonic
 * clock.
 */
import { Heap } from "#base";
import type { LeaseCheckpoint } from "#wire";
import type { GrantedLease } from "./lease.ts";

const NEVER = Number.POSITIVE_INFINITY;
/** An expired lease that has not been revoked after this long is reported again (LE-08). */
export const REVOKE_RETRY_MS = 7_000;
/** With at least this many leases, a new leader spreads their deadlines out (LE-09). */
export const SPREAD_LEASES_MIN = 1_000;
/** Maximum deadlines in any one second after spreading. */
export const SPREAD_PER_SECOND_MAX = 750;
/**
 * The most leases that one scan examines, so that it takes under a millisecond. The next scan
 * continues with the rest.
 */
const VISITS_MAX = 2_000;

/** The interval between checkpoints of a lease's remaining TTL. */
export function checkpointIntervalMs(ttlSeconds: number): number {
  return Math.max(1_000, ttlSeconds * 100);
}

export class LeaseDeadlines {
  readonly #expiries = new Heap<GrantedLease>({
    before: (a, b) => a.expiryWakeMs < b.expiryWakeMs,
    positionOf: (lease) => lease.expiryPosition,
    place: (lease, position) => {
      lease.expiryPosition = position;
    },
  });
  readonly #checkpoints = new Heap<GrantedLease>({
    before: (a, b) => a.checkpointWakeMs < b.checkpointWakeMs,
    positionOf: (lease) => lease.checkpointPosition,
    place: (lease, position) => {
      lease.checkpointPosition = position;
    },
  });
  /** Newly granted leases that have no deadline yet. The next `startFresh` sets their deadlines. */
  #fresh: GrantedLease[] = [];

  /** The number of leases whose deadline has started. */
  get size(): number {
    return this.#expiries.size;
  }

  /** Adds a newly granted lease. Its deadline starts at the next `startFresh`. */
  admit(lease: GrantedLease): void {
    this.#fresh.push(lease);
  }

  startFresh(nowMs: number): void {
    if (this.#fresh.length === 0) return;
    const fresh = this.#fresh;
    this.#fresh = [];
    for (const lease of fresh) {
      // A renewal may have started the deadline already.
      if (lease.expiryMs === NEVER) this.start(lease, nowMs, nowMs + lease.ttlSeconds * 1_000);
    }
  }

  /** Replaces the lease's deadline, and schedules its first checkpoint relative to `nowMs`. */
  start(lease: GrantedLease, nowMs: number, expiryMs: number): void {
    lease.expiryMs = expiryMs;
    if (lease.expiryPosition < 0) {
      lease.expiryWakeMs = expiryMs;
      this.#expiries.push(lease);
    } else if (expiryMs < lease.expiryWakeMs) {
      lease.expiryWakeMs = expiryMs;
      this.#expiries.update(lease);
    }
    lease.checkpointMs = nowMs + firstCheckpointMs(lease);
    if (lease.checkpointPosition < 0) {
      lease.checkpointWakeMs = lease.checkpointMs;
      this.#checkpoints.push(lease);
    } else if (lease.checkpointMs < lease.checkpointWakeMs) {
      lease.checkpointWakeMs = lease.checkpointMs;
      this.#checkpoints.update(lease);
    }
  }

  drop(lease: GrantedLease): void {
    this.#expiries.remove(lease);
    this.#checkpoints.remove(lease);
    // Keeps `startFresh` from starting a lease that was revoked right after its grant.
    lease.expiryMs = 0;
  }

  /** Starts all leases' deadlines, for `LeaseClock.promote`. No lease may have a deadline yet. */
  startAll(leases: Iterable<GrantedLease>, nowMs: number, extendMs: number, isFull: boolean): void {
    this.#fresh = [];
    const byRemaining = new Map<number, GrantedLease[]>();
    let count = 0;
    for (const lease of leases) {
      const seconds = (isFull ? 0 : lease.remainingTtlSeconds) || lease.ttlSeconds;
      const group = byRemaining.get(seconds);
      if (group === undefined) byRemaining.set(seconds, [lease]);
      else group.push(lease);
      count += 1;
    }
    // To limit expiries to 750 per second, each deadline is at least 1 s after the 750th before it.
    const recent = new Float64Array(SPREAD_PER_SECOND_MAX).fill(Number.NEGATIVE_INFINITY);
    let given = 0;
    for (const seconds of [...byRemaining.keys()].sort((a, b) => a - b)) {
      for (const lease of byRemaining.get(seconds) as GrantedLease[]) {
        const slot = given % SPREAD_PER_SECOND_MAX;
        let expiryMs = nowMs + extendMs + seconds * 1_000;
        if (count >= SPREAD_LEASES_MIN) {
          expiryMs = Math.max(expiryMs, (recent[slot] as number) + 1_000);
        }
        recent[slot] = expiryMs;
        given += 1;
        this.start(lease, nowMs, expiryMs);
      }
    }
  }

  /** Clears both heaps and every lease's deadlines. */
  stopAll(leases: Iterable<GrantedLease>): void {
    this.#fresh = [];
    this.#expiries.clear();
    this.#checkpoints.clear();
    for (const lease of leases) {
      lease.expiryMs = NEVER;
      lease.checkpointMs = NEVER;
      lease.isCheckpointInFlight = false;
      lease.renewedMs = 0;
      lease.renewIntervalMs = 0;
    }
  }

  expired(nowMs: number, limit: number): bigint[] {
    const expiredIds: bigint[] = [];
    for (let visits = 0; visits < VISITS_MAX && expiredIds.length < limit; visits += 1) {
      const lease = this.#expiries.peek();
      if (lease === undefined || lease.expiryWakeMs > nowMs) break;
      if (lease.expiryMs <= nowMs) {
        expiredIds.push(lease.id);
        lease.expiryWakeMs = nowMs + REVOKE_RETRY_MS;
      } else {
        lease.expiryWakeMs = lease.expiryMs;
      }
      this.#expiries.update(lease);
    }
    return expiredIds;
  }

  dueCheckpoints(nowMs: number, limit: number): LeaseCheckpoint[] {
    const due: LeaseCheckpoint[] = [];
    for (let visits = 0; visits < VISITS_MAX && due.length < limit; visits += 1) {
      const lease = this.#checkpoints.peek();
      if (lease === undefined || lease.checkpointWakeMs > nowMs) break;
      if (lease.checkpointMs <= nowMs) {
        lease.checkpointMs = nowMs + checkpointIntervalMs(lease.ttlSeconds);
        this.#collect(lease, nowMs, due);
      }
      lease.checkpointWakeMs = lease.checkpointMs;
      this.#checkpoints.update(lease);
    }
    return due;
  }

  #collect(lease: GrantedLease, nowMs: number, due: LeaseCheckpoint[]): void {
    // Only one checkpoint is in flight at a time; see `Lessor.needsCheckpointClear`.
    if (lease.isCheckpointInFlight || lease.expiryMs <= nowMs) return;
    // Round up, since a lease must not expire earlier than its client was told.
    const remaining = Math.ceil((lease.expiryMs - nowMs) / 1_000);
    const known = lease.remainingTtlSeconds > 0 ? lease.remainingTtlSeconds : lease.ttlSeconds;
    if (remaining >= known) return;
    lease.isCheckpointInFlight = true;
    due.push({ id: lease.id, remainingTtlSeconds: remaining });
  }
}

/**
 * The delay until a lease's first checkpoint. A regularly renewed lease is checkpointed only when a
 * renewal is overdue, so timely keep-alives cost no log entries. Any other lease is checkpointed
 * after a tenth of its TTL.
 */
function firstCheckpointMs(lease: GrantedLease): number {
  const overdueMs = Math.min(lease.renewIntervalMs * 1.25, lease.ttlSeconds * 500);
  return Math.max(checkpointIntervalMs(lease.ttlSeconds), overdueMs);
}
