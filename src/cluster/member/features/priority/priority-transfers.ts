/**
 * On the leader, tracks which voters are healthy and caught up, and transfers leadership when
 * choice.ts says so. Followers also count how often each member has failed as leader, because any
 * follower may lead next and will need those counts.
 */
import { formatId } from "#datadir";
import type { Consistency } from "#integrity";
import type { Logger } from "#io";
import type { PeerNetwork } from "#peer-api";
import { NONE } from "#raft";
import { diagnose, type Finding } from "#runbook";
import type { Message } from "#wire";
import type { ClusterService } from "../../core/cluster/cluster-service.ts";
import type { Replicas } from "../../core/cluster/replicas.ts";
import type { Driver } from "../../core/replication/driver.ts";
import type { MemberSettings } from "../../core/common/settings.ts";
import type { CurrentState } from "../../core/store/state-ref.ts";
import {
  type Candidate,
  chooseLeader,
  FORGET_TIMEOUTS,
  isInBackoff,
  timeoutsLeft,
} from "./choice.ts";
import type { Priorities } from "./priorities.ts";
import type { PriorityRecord } from "./record.ts";
import type { RaftStatus } from "../../core/replication/raft-status.ts";

export interface PriorityTransfersOptions {
  readonly id: bigint;
  readonly settings: Pick<MemberSettings, "electionTimeoutMs">;
  readonly priorities: Pick<Priorities, "areEqual" | "isHeld" | "of" | "record">;
  readonly state: CurrentState<"alarmSet" | "backend" | "machine">;
  readonly driver: Pick<Driver, "nowMs">;
  readonly raft: RaftStatus;
  readonly cluster: Pick<ClusterService, "isTransferring" | "moveLeader" | "voters">;
  readonly network: Pick<PeerNetwork, "connectedSinceMs">;
  readonly consistency: Pick<Consistency, "areKnownToDiffer">;
  readonly replicas: Pick<Replicas, "has">;
  readonly logger: Logger;
}

/** What this leader has seen of a voter on its current connection. */
interface Follower {
  readonly connectedSinceMs: number | undefined;
  answeredAtMs: number;
  /**
   * The voter's applied index, taken from its state digest. Undefined if the voter sends no digest,
   * as with etcd.
   */
  applied: number | undefined;
  /** The members that the voter is not connected to. Always empty for etcd. */
  disconnected: readonly bigint[];
  /** Since when the voter has been healthy. Undefined while it is unhealthy. */
  healthySinceMs: number | undefined;
}

const NOBODY: readonly bigint[] = [];

export class PriorityTransfers {
  /** The number of successful leadership transfers caused by priorities. */
  count = 0;
  /**
   * Whether priorities may move leadership to member `id` now. The fleet agent overrides this
   * function.
   */
  allows: (id: bigint) => boolean = () => true;
  /** The members that this member cannot reach. Sent to the leader only if priorities differ. */
  disconnected: readonly bigint[] | undefined;
  readonly #options: PriorityTransfersOptions;
  readonly #followers = new Map<bigint, Follower>();
  /** The commit index at the ticks of the last election timeout, oldest first. */
  #commits: { readonly atMs: number; readonly index: number }[] = [];
  readonly #failures = new Map<bigint, { readonly count: number; readonly atMs: number }>();
  #lastLeader = NONE;
  /** The member that transferred leadership to this one, until it goes silent or reconnects. */
  #resigned: { readonly id: bigint; readonly connectedSinceMs: number | undefined } | undefined;
  #record: PriorityRecord | undefined;

  constructor(options: PriorityTransfersOptions) {
    this.#options = options;
  }

  /**
   * Called when the leader or this member's role has changed. Records a failure of the previous
   * leader if leadership went to a member with a lower priority.
   */
  leaderChanged(): void {
    const { raft, priorities, network } = this.#options;
    this.#forgetFollowers();
    if (raft.leader === NONE) return;
    const previous = this.#lastLeader;
    this.#lastLeader = raft.leader;
    if (previous === NONE || priorities.areEqual) return;
    this.#forgetFailures();
    const wasTransferred = raft.transferTerm === raft.term;
    // After a leadership transfer, only the new leader records a failure of the old leader. A
    // transfer before a clean restart should not count as a failure, and the other members do not
    // track whether a restart follows.
    if (wasTransferred && !raft.isLeader) return;
    if (priorities.of(previous) > priorities.of(raft.leader)) this.#failed(previous);
    if (!wasTransferred) return;
    this.#resigned = { id: previous, connectedSinceMs: network.connectedSinceMs(previous) };
  }

  /**
   * Records a follower's response to this leader: when it arrived, the follower's applied index,
   * and the members that the follower cannot reach.
   */
  answered({ from, digest, disconnected }: Message): void {
    if (this.#followers.size === 0) return;
    const follower = this.#followers.get(from);
    if (follower === undefined) return;
    follower.answeredAtMs = this.#options.driver.nowMs;
    follower.disconnected = disconnected ?? NOBODY;
    // Keep the highest applied index seen. The state digest in an append response has a
    // rounded-down index, which may be lower than an index reported earlier.
    follower.applied = digest && Math.max(follower.applied ?? 0, digest.index);
  }

  /** The healthy voter that should succeed this leader; undefined if all priorities are equal. */
  successor(): bigint | undefined {
    const { priorities, raft } = this.#options;
    const matchOf = (id: bigint): number => raft.progressOf(id)?.match ?? 0;
    const healthy = [...this.#followers].filter(([id, one]) => this.#isHealthy(id, one));
    return healthy
      .map(([id]) => id)
      .sort(
        (a, b) =>
          Number(this.allows(b)) - Number(this.allows(a)) ||
          this.#strandedBy(a).length - this.#strandedBy(b).length ||
          priorities.of(b) - priorities.of(a) ||
          matchOf(b) - matchOf(a),
      )[0];
  }

  tick(): void {
    const { id, raft, priorities, cluster, state } = this.#options;
    const { areEqual } = priorities;
    this.disconnected = areEqual ? undefined : this.#ownDisconnected();
    if (!raft.isLeader || areEqual) return this.#forgetFollowers();
    this.#forgetFailures();
    this.#sampleCommit();
    const candidates = cluster.voters.flatMap((one) => (one === id ? [] : this.#observe(one)));
    // Until this leader has applied an entry of its own term, its copy of the priorities may be
    // outdated.
    const isCurrent = state.current.backend.applied.term === raft.term;
    if (!isCurrent || priorities.isHeld || cluster.isTransferring) return;
    const target = chooseLeader(priorities.of(id), candidates);
    if (target !== undefined) this.#transfer(target);
  }

  /** On the leader: why each connected voter with a higher priority does not lead. */
  findings(): Finding[] {
    const { id: self, priorities, cluster } = this.#options;
    const preferred = [...this.#followers].filter(
      ([id, follower]) =>
        cluster.voters.includes(id) &&
        priorities.of(id) > priorities.of(self) &&
        !this.#isSilent(follower),
    );
    if (preferred.length === 0) return [];
    if (priorities.isHeld) return [diagnose("leader-held", { name: this.#nameOf(self) })];
    return preferred.map(([id, follower]) => this.#explain(id, follower));
  }

  #explain(id: bigint, follower: Follower): Finding {
    const name = this.#nameOf(id);
    const waiting = (cause: string): Finding =>
      diagnose("preferred-leader-waiting", { name, cause });
    const peers = this.#strandedBy(id).map((peer) => this.#nameOf(peer));
    if (peers.length > 0) return diagnose("preferred-leader-disconnected", { name, peers });
    if (!this.allows(id)) return waiting("the fleet is restarting or draining its host");
    const candidate = this.#candidateOf(id, follower);
    if (candidate === undefined)
      return waiting("it lags behind the leader, has an alarm, or holds different data");
    if (!isInBackoff(candidate)) return waiting("it has been healthy for only a moment");
    const { electionTimeoutMs } = this.#options.settings;
    const seconds = Math.ceil((timeoutsLeft(candidate) * electionTimeoutMs) / 1_000);
    const cause = candidate.hasResigned
      ? "it gave up leadership and kept running, as a member with a slow disk does"
      : `it has lost leadership, or failed to take it, ${candidate.failures} times`;
    return diagnose("preferred-leader-backoff", { name, cause, seconds });
  }

  #nameOf(id: bigint): string {
    const members = this.#options.state.current.machine.members();
    return members.find((member) => member.id === id)?.name || formatId(id);
  }

  #ownDisconnected(): bigint[] | undefined {
    const { id: self, state, network } = this.#options;
    const ids = state.current.machine
      .members()
      .map(({ id }) => id)
      .filter((id) => id !== self && network.connectedSinceMs(id) === undefined);
    return ids.length === 0 ? undefined : ids;
  }

  /** The members, except replicas, that are connected to this leader but not to member `id`. */
  #strandedBy(id: bigint): bigint[] {
    const { network, replicas } = this.#options;
    const disconnected = this.#followers.get(id)?.disconnected ?? NOBODY;
    return disconnected.filter(
      (peer) => network.connectedSinceMs(peer) !== undefined && !replicas.has(peer),
    );
  }

  #forgetFollowers(): void {
    this.#resigned = undefined;
    if (this.#commits.length === 0) return;
    this.#followers.clear();
    this.#commits = [];
  }

  /** Forgets old failures. Any write of the priority record, as by an operator, clears them all. */
  #forgetFailures(): void {
    const { priorities, driver, settings } = this.#options;
    if (priorities.record !== this.#record) {
      this.#record = priorities.record;
      this.#failures.clear();
      this.#resigned = undefined;
    }
    const oldestMs = driver.nowMs - FORGET_TIMEOUTS * settings.electionTimeoutMs;
    for (const [id, { atMs }] of this.#failures) if (atMs < oldestMs) this.#failures.delete(id);
  }

  #failed(id: bigint): void {
    const count = (this.#failures.get(id)?.count ?? 0) + 1;
    this.#failures.set(id, { count, atMs: this.#options.driver.nowMs });
  }

  #sampleCommit(): void {
    const { driver, raft, settings } = this.#options;
    const oldestMs = driver.nowMs - settings.electionTimeoutMs;
    this.#commits = this.#commits.filter(({ atMs }) => atMs >= oldestMs);
    this.#commits.push({ atMs: driver.nowMs, index: raft.committed });
  }

  /** The commit index of `agoMs` ago, or the oldest one known. */
  #committed(agoMs: number): number {
    const { nowMs } = this.#options.driver;
    const { committed } = this.#options.raft;
    return this.#commits.find(({ atMs }) => atMs >= nowMs - agoMs)?.index ?? committed;
  }

  /**
   * Updates the tracked health of voter `id`. Returns a list with that voter if it may become
   * leader, and otherwise an empty list.
   */
  #observe(id: bigint): Candidate[] {
    const { driver, network } = this.#options;
    const { nowMs } = driver;
    const connectedSinceMs = network.connectedSinceMs(id);
    let follower = this.#followers.get(id);
    if (follower === undefined || follower.connectedSinceMs !== connectedSinceMs) {
      follower = {
        connectedSinceMs,
        answeredAtMs: nowMs,
        applied: 0,
        disconnected: NOBODY,
        healthySinceMs: undefined,
      };
      this.#followers.set(id, follower);
    }
    if (id === this.#resigned?.id) {
      const hasStopped =
        connectedSinceMs === undefined || connectedSinceMs !== this.#resigned.connectedSinceMs;
      if (hasStopped) this.#failures.delete(id);
      if (hasStopped || this.#isSilent(follower)) this.#resigned = undefined;
    }
    const isHealthy = this.#isHealthy(id, follower) && this.#strandedBy(id).length === 0;
    follower.healthySinceMs = isHealthy ? (follower.healthySinceMs ?? nowMs) : undefined;
    const candidate = this.#candidateOf(id, follower);
    return candidate !== undefined && this.allows(id) ? [candidate] : [];
  }

  #candidateOf(id: bigint, { healthySinceMs }: Follower): Candidate | undefined {
    const { driver, priorities, settings } = this.#options;
    if (healthySinceMs === undefined) return undefined;
    return {
      id,
      priority: priorities.of(id),
      healthyTimeouts: (driver.nowMs - healthySinceMs) / settings.electionTimeoutMs,
      failures: this.#failures.get(id)?.count ?? 0,
      hasResigned: id === this.#resigned?.id,
    };
  }

  #isSilent({ connectedSinceMs, answeredAtMs }: Follower): boolean {
    const { driver, settings } = this.#options;
    const silentMs = driver.nowMs - answeredAtMs;
    return connectedSinceMs === undefined || silentMs > settings.electionTimeoutMs;
  }

  /**
   * Whether a voter is fit to lead. It must be caught up, because a transfer pauses writes until
   * the new leader has the whole log, and reads until it has applied the log.
   */
  #isHealthy(id: bigint, follower: Follower): boolean {
    const { id: self, raft, state, settings, consistency } = this.#options;
    const { electionTimeoutMs } = settings;
    const progress = raft.progressOf(id);
    if (progress?.state !== "replicate" || this.#isSilent(follower)) return false;
    if (progress.match < this.#committed(electionTimeoutMs / 2)) return false;
    if ((follower.applied ?? progress.match) < this.#committed(electionTimeoutMs)) return false;
    const hasAlarm = state.current.alarmSet.list().some(({ memberId }) => memberId === id);
    return !hasAlarm && !consistency.areKnownToDiffer([self, id]);
  }

  #transfer({ id, priority }: Candidate): void {
    const { id: self, cluster, priorities, logger } = this.#options;
    const fields = {
      "transferee-member-id": formatId(id),
      "transferee-priority": priority,
      "local-priority": priorities.of(self),
    };
    logger.info("transferring leadership to a member with a higher priority", fields);
    cluster.moveLeader(id, {
      done: () => void (this.count += 1),
      refused: (error) => {
        logger.warn("could not transfer leadership to a member with a higher priority", {
          ...fields,
          error: error.message,
        });
        this.#failed(id);
        this.#followers.delete(id);
      },
    });
  }
}
