/**
 * The leader's duties for leases: it revokes expired leases, replicates their remaining TTLs, and
 * answers renewals. Revocations and TTL checkpoints are only proposed here, and take effect when
 * their log entries are applied.
 *
 * Checkpoints are written in a form that etcd skips, and `snapshot save` omits them, because etcd
 * would renew a lease only to its checkpointed time. Backups and exports keep them, in a field that
 * etcd skips, because the state digest of later entries depends on them.
 */
import type { Machine } from "#apply";
import { ANONYMOUS, type AuthReader, type Caller, ROOT } from "#auth";
import type { Lessor } from "#lease";
import { type EtcdError, errors } from "#errors";
import type { Clock, Timer, Timers } from "#io";
import type { LeaseCheckpoint } from "#wire";
import type { Waiter } from "../../core/common/types.ts";
import {
  LEASE_CHECKPOINTS_MAX,
  LEASE_SCAN_INTERVAL_MS,
  LEASES_EXPIRED_MAX,
} from "../../core/common/limits.ts";
import type { Proposer } from "../../core/replication/proposer.ts";
import type { CurrentState } from "../../core/store/state-ref.ts";
import { IGNORE_RESULT } from "../../core/common/waiter.ts";

/** The identity under which a member itself revokes expired leases. */
export function systemCaller({ isEnabled, revision }: AuthReader): Caller {
  return isEnabled ? { username: ROOT, authRevision: revision } : ANONYMOUS;
}

export interface LeaderLeasesOptions {
  readonly state: CurrentState<"lessor"> & {
    readonly current: { readonly machine: Pick<Machine, "auth"> };
  };
  readonly clock: Clock;
  readonly timers: Timers;
  readonly proposer: Pick<Proposer, "proposeAsLeader">;
  readonly negotiation: { readonly hasEtcd: boolean };
}

export class LeaderLeases {
  readonly #state: LeaderLeasesOptions["state"];
  readonly #clock: Clock;
  readonly #proposer: LeaderLeasesOptions["proposer"];
  readonly #negotiation: LeaderLeasesOptions["negotiation"];
  readonly #timer: Timer;
  #expired = 0;
  #renewed = 0;

  constructor(options: LeaderLeasesOptions) {
    this.#state = options.state;
    this.#clock = options.clock;
    this.#proposer = options.proposer;
    this.#negotiation = options.negotiation;
    this.#timer = options.timers.every(LEASE_SCAN_INTERVAL_MS, () => this.#scan());
  }

  /** Counts of expired leases and of renewals since startup. */
  get stats(): { expired: number; renewed: number } {
    return { expired: this.#expired, renewed: this.#renewed };
  }

  close(): void {
    this.#timer.cancel();
  }

  #lessor(): Lessor {
    return this.#state.current.lessor;
  }

  /** Proposes revoking expired leases. If a revocation fails, the next scan retries it. */
  #scan(): void {
    const nowMs = this.#clock.monotonicMs();
    const expired = this.#lessor().expired(nowMs, LEASES_EXPIRED_MAX);
    this.#expired += expired.length;
    const caller = systemCaller(this.#state.current.machine.auth);
    for (const id of expired)
      this.#proposer.proposeAsLeader(
        { kind: "leaseRevoke", leaseRevoke: { id }, isExpiry: true },
        IGNORE_RESULT,
        caller,
      );
    const lessor = this.#lessor();
    if (!lessor.isPrimary) return;
    // With etcd members, clear checkpoints instead of writing them. An etcd leader renews a lease
    // without clearing its checkpoint, so a later leader would expire the lease too early.
    this.#checkpoint(
      this.#negotiation.hasEtcd
        ? lessor.checkpointClears(LEASE_CHECKPOINTS_MAX)
        : lessor.dueCheckpoints(nowMs, LEASE_CHECKPOINTS_MAX),
    );
  }

  #checkpoint(checkpoints: LeaseCheckpoint[]): void {
    if (checkpoints.length === 0) return;
    this.#proposer.proposeAsLeader(
      { kind: "leaseCheckpoint", checkpoints },
      {
        done: () => undefined,
        refused: (error) => {
          if (isNeverProposed(error)) this.#lessor().checkpointsDropped(checkpoints);
        },
      },
    );
  }

  /**
   * Renews a lease in memory. If the lease has a checkpoint with a shorter remaining TTL, the
   * response waits until the checkpoint is cleared. Otherwise a restart could expire the lease
   * earlier than the client was told.
   */
  keepAlive(id: bigint, waiter: Waiter<number>): void {
    const ttlSeconds = this.#lessor().renew(id, this.#clock.monotonicMs());
    if (ttlSeconds > 0) this.#renewed += 1;
    if (ttlSeconds === 0 || !this.#lessor().needsCheckpointClear(id))
      return waiter.done(ttlSeconds);
    this.#proposer.proposeAsLeader(
      { kind: "leaseCheckpoint", checkpoints: [{ id, remainingTtlSeconds: 0 }] },
      {
        // Report a TTL of 0 if the lease was revoked before this entry was applied.
        done: () => waiter.done(this.#lessor().has(id) ? ttlSeconds : 0),
        refused: (error) => waiter.refused(error),
      },
    );
  }
}

function isNeverProposed(error: EtcdError): boolean {
  return (
    error === errors.TooManyRequests ||
    error === errors.Stopped ||
    error === errors.NotPrimaryLessor
  );
}
