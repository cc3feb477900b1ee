/** Serves lease requests from clients and peers. The leader answers; followers forward to it. */
import { Code, EtcdError, errors } from "#errors";
import type { Clock, Entropy, Timers } from "#io";
import type { LeaseAnswer, PeerNetwork } from "#peer-api";
import type { Requester } from "#scheduler";
import type { LeaderForwarder } from "../../core/replication/leader-forwarder.ts";
import { LeaderLeases, type LeaderLeasesOptions } from "./leader-leases.ts";
import type { RenewalRoutes } from "./renewal-routes.ts";
import type { Proposer } from "../../core/replication/proposer.ts";
import type { ReadBarrier } from "../../core/replication/read-barrier.ts";
import type { CurrentState } from "../../core/store/state-ref.ts";
import type { Waiter } from "../../core/common/types.ts";

/** The shortest TTL, in election timeouts. */
export const LEASE_TTL_ELECTIONS_MIN = 1.5;

/** The unanswered renewals of all streams, up to which a member asks for more. */
const RENEWALS_OPEN_MAX = 2_048;

/** The leader has too little memory to list all keys that are attached to the lease. */
const TOO_MANY_KEYS = new EtcdError(
  "TooManyLeaseKeys",
  Code.RESOURCE_EXHAUSTED,
  "holdfast: the lease has too many keys to list within the leader's heap; ask without keys",
);

/** Lease operations that do not go through the log. Grant and revoke use `Member.propose`. */
export interface MemberLeases {
  /** Generates an ID for a grant that does not specify one (LE-01). */
  newId(): bigint;
  /** The TTL that a grant gets after the minimum is applied (LE-02). */
  effectiveTtlSeconds(ttlSeconds: number): number;
  /** Yields the renewed TTL in seconds, or 0 for an unknown or expired lease (LE-04). */
  keepAlive(leaseId: bigint, waiter: Waiter<number>): void;
  /** Whether further renewals would be batched with the unanswered ones, and not wait for them. */
  readonly hasCapacityForRenewals: boolean;
  /** A lease's granted and remaining TTL, as answered by the leader (LE-05). */
  times(
    leaseId: bigint,
    withKeys: boolean,
    waiter: Waiter<LeaseAnswer>,
    requester?: Requester,
  ): void;
  /** The IDs of all leases, sorted by expiry (LE-06). */
  list(): bigint[];
}

export interface LeaseServiceOptions {
  readonly state: CurrentState<"entryEnd" | "leasedKeys"> & LeaderLeasesOptions["state"];
  readonly barrier: Pick<ReadBarrier, "isPrimary" | "readIndex">;
  /**
   * Says whether this leader's process has stalled. If so, another member may have become leader
   * and expired a lease (LE-04).
   */
  readonly stalls: { readonly isLeadershipUnconfirmed: boolean };
  readonly proposer: Pick<Proposer, "proposeAsLeader">;
  readonly negotiation: LeaderLeasesOptions["negotiation"];
  readonly forwarder: LeaderForwarder;
  readonly network: Pick<PeerNetwork, "leaseTimes">;
  readonly routes: Pick<RenewalRoutes, "renew">;
  readonly electionTimeoutMs: number;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly entropy: Entropy;
}

export class LeaseService implements MemberLeases {
  readonly #options: LeaseServiceOptions;
  readonly #leaderLeases: LeaderLeases;
  #openRenewals = 0;

  constructor(options: LeaseServiceOptions) {
    this.#options = options;
    this.#leaderLeases = new LeaderLeases(options);
  }

  get stats(): LeaderLeases["stats"] {
    return this.#leaderLeases.stats;
  }

  close(): void {
    this.#leaderLeases.close();
  }

  list(): bigint[] {
    const { state, clock } = this.#options;
    return state.current.lessor.list(clock.monotonicMs());
  }

  newId(): bigint {
    const id = this.#options.entropy.bytes(8).readBigUInt64BE(0) & 0x7fff_ffff_ffff_ffffn;
    return id === 0n ? 1n : id;
  }

  /** Raises a TTL to the minimum: 1.5 election timeouts, rounded up to whole seconds (LE-02). */
  effectiveTtlSeconds(ttlSeconds: number): number {
    const leastSeconds = Math.ceil(
      (LEASE_TTL_ELECTIONS_MIN * this.#options.electionTimeoutMs) / 1000,
    );
    return Math.max(ttlSeconds, leastSeconds);
  }

  get hasCapacityForRenewals(): boolean {
    // An etcd leader takes one renewal for each HTTP request, so a long queue would time out.
    return this.#openRenewals < RENEWALS_OPEN_MAX && !this.#options.negotiation.hasEtcd;
  }

  keepAlive(leaseId: bigint, waiter: Waiter<number>): void {
    const { forwarder, routes } = this.#options;
    this.#openRenewals += 1;
    forwarder.ask<number>(
      {
        here: (answer) => this.renewHere(leaseId, answer),
        there: (leader) => routes.renew(leader, leaseId),
        isRepeatable: true,
      },
      {
        done: (ttlSeconds) => {
          this.#openRenewals -= 1;
          waiter.done(ttlSeconds);
        },
        refused: (error) => {
          this.#openRenewals -= 1;
          if (error === errors.LeaseNotFound) waiter.done(0);
          else waiter.refused(error);
        },
      },
    );
  }

  /** Renews a lease locally. Returns false if this member is not the primary lessor. */
  renewHere(leaseId: bigint, waiter: Waiter<number>): boolean {
    const { barrier, stalls } = this.#options;
    if (!barrier.isPrimary) return false;
    if (stalls.isLeadershipUnconfirmed) {
      this.#renewInRound(leaseId, waiter);
      return true;
    }
    this.#leaderLeases.keepAlive(leaseId, {
      // Confirm leadership before reporting the lease as gone: a leader that was deposed without
      // knowing it has missed later grants and renewals.
      done: (ttlSeconds) => {
        if (ttlSeconds > 0) waiter.done(ttlSeconds);
        else this.#renewInRound(leaseId, waiter);
      },
      refused: (error) => waiter.refused(error),
    });
    return true;
  }

  /** Renews after a ReadIndex round has confirmed this member's leadership. */
  #renewInRound(leaseId: bigint, waiter: Waiter<number>): void {
    const { barrier } = this.#options;
    barrier.readIndex({
      done: () => {
        if (barrier.isPrimary) this.#leaderLeases.keepAlive(leaseId, waiter);
        else waiter.refused(errors.NotPrimaryLessor);
      },
      refused: () => waiter.refused(errors.NotPrimaryLessor),
    });
  }

  times(
    leaseId: bigint,
    withKeys: boolean,
    waiter: Waiter<LeaseAnswer>,
    requester?: Requester,
  ): void {
    const { forwarder, network } = this.#options;
    forwarder.ask(
      {
        here: (answer) => this.timesHere(leaseId, withKeys, answer, requester),
        there: (leader) => network.leaseTimes(leader, leaseId, withKeys),
        isRepeatable: true,
      },
      waiter,
    );
  }

  /** Reads a lease's TTLs locally. Returns false if this member is not the primary lessor. */
  timesHere(
    leaseId: bigint,
    withKeys: boolean,
    waiter: Waiter<LeaseAnswer>,
    requester?: Requester,
  ): boolean {
    const { barrier, clock } = this.#options;
    if (!barrier.isPrimary) return false;
    const read: Waiter<void> = {
      done: () => {
        if (!barrier.isPrimary) return waiter.refused(errors.NotPrimaryLessor);
        const { current } = this.#options.state;
        // A lease's keys have no revisions, so a partly applied entry would show.
        if (withKeys && current.entryEnd !== undefined) {
          return void current.entryEnd.then(() => read.done());
        }
        const keys = withKeys ? current.leasedKeys(leaseId) : [];
        if (keys === undefined) return waiter.refused(TOO_MANY_KEYS);
        const times = current.lessor.timeToLive(leaseId, clock.monotonicMs());
        if (times === undefined) waiter.done({ ttlSeconds: -1, grantedTtlSeconds: 0, keys: [] });
        else waiter.done({ ...times, keys });
      },
      refused: (error) => waiter.refused(error),
    };
    barrier.readIndex(read, false, requester);
    return true;
  }
}
