/**
 * Whether this member can serve requests that need the cluster (docs/design/failover.md). The gate,
 * the probes, health reports and the fleet all read this one state.
 */
import { type EtcdError, errors } from "#errors";
import type { Logger } from "#io";
import type { PeerNetwork } from "#peer-api";
import { quorumSize } from "#quorum";
import { NONE } from "#raft";
import { internalRequester, type Requester } from "#scheduler";
import type { Lifecycle } from "../common/lifecycle.ts";
import { electionTicksOf, type MemberSettings, requestTimeoutMsOf } from "../common/settings.ts";
import type { Driver } from "./driver.ts";
import type { RaftStatus } from "./raft-status.ts";
import { type Stall, StallChecker, type Waits } from "./stall-checker.ts";

export type Obstacle = Stall | "stopping" | "halted" | "quarantined" | "catching up";

export interface MemberServing {
  /** Why this member cannot serve; undefined if it can. */
  readonly obstacle: Obstacle | undefined;
  /** The same, but a stall counts only once it has outlasted an ordinary election. */
  readonly lastingObstacle: Obstacle | undefined;
  /** The obstacle is a stall. Every other obstacle has its own error for clients. */
  readonly isStalled: boolean;
  /** This follower loses packets or gets its results late, so another member may serve better. */
  readonly isUnsteady: boolean;
  /** It is unsteady, and for longer than an election has neither advanced nor proved current. */
  readonly isStale: boolean;
  /** For how many heartbeats a result may be missing. It grows with the distance to the leader. */
  readonly patienceTicks: number;
  /**
   * Calls `run` at each heartbeat with an obstacle or a stale store, and when either ends. Returns
   * the unsubscriber.
   */
  onCheck(run: () => void): () => void;
  /** Refuses the chosen clients' waiting reads, and those writes that Raft has never seen. */
  withdraw(isChosen: (requester: Requester) => boolean, error: EtcdError): void;
}

export interface ServingOptions {
  readonly id: bigint;
  readonly driver: Driver;
  readonly raft: RaftStatus;
  readonly network: Pick<PeerNetwork, "isLossy">;
  readonly lifecycle: Pick<Lifecycle, "isHalted" | "isStopped">;
  readonly cluster: { readonly voters: readonly bigint[]; readonly isRemoved: boolean };
  readonly repair: { readonly isQuarantined: boolean };
  readonly snapshots: { readonly isArriving: boolean };
  /** This member is a learner that will get its vote without an operator. */
  readonly isCatchingUp: () => boolean;
  readonly settings: MemberSettings;
  readonly logger: Logger;
}

/** A result is overdue after the longer of these, plus the round trips of a request. */
const PATIENCE_HEARTBEATS = 3;
const PATIENCE_ELECTION_TIMEOUTS = 0.3;
/** Followers of a silent leader campaign within this many election timeouts. */
const LASTING_ELECTION_TIMEOUTS = 2;
const PROBE = internalRequester("serving probe");

/** A count of results, as seen at each heartbeat. */
class Results {
  #count = 0;
  #wasAwaited = false;

  /** Whether a result has been awaited since the previous call, and none has come. */
  isMissing(count: number, isAwaited: boolean): boolean {
    const isMissing = isAwaited && this.#wasAwaited && count === this.#count;
    this.#count = count;
    this.#wasAwaited = isAwaited;
    return isMissing;
  }
}

export class Serving implements MemberServing {
  readonly #options: ServingOptions;
  readonly #checker: StallChecker;
  readonly #electionTicks: number;
  readonly #listeners = new Set<() => void>();
  readonly #contacts = new Results();
  readonly #rounds = new Results();
  readonly #applies = new Results();
  readonly #advances = new Results();
  readonly #writes = new Results();
  /** On the leader: who has responded since a quorum last did. */
  readonly #answered = new Set<bigint>();
  #isLossy = false;
  /** A result has been late, and no linearizable read has completed in time since. */
  #isSlow = false;
  /** While unsteady: heartbeats since the store advanced, or a read began that has completed. */
  #staleTicks = 0;
  #isProbing = false;
  #wasImpaired = false;
  #hasWarned = false;

  constructor(options: ServingOptions) {
    const { settings } = options;
    this.#options = options;
    this.#electionTicks = electionTicksOf(settings);
    this.#checker = new StallChecker(requestTimeoutMsOf(settings) / settings.heartbeatMs);
  }

  get obstacle(): Obstacle | undefined {
    return this.#condition ?? this.#checker.stall;
  }

  get lastingObstacle(): Obstacle | undefined {
    return this.#condition ?? this.#lastingStall;
  }

  get isStalled(): boolean {
    return this.#condition === undefined && this.#checker.stall !== undefined;
  }

  get isUnsteady(): boolean {
    return this.#isLossy || (this.#isSlow && !this.#options.raft.isLeader);
  }

  get isStale(): boolean {
    return this.#staleTicks >= LASTING_ELECTION_TIMEOUTS * this.#electionTicks;
  }

  get #condition(): Obstacle | undefined {
    const { lifecycle, cluster, repair, isCatchingUp } = this.#options;
    if (repair.isQuarantined) return "quarantined";
    if (lifecycle.isHalted) return "halted";
    if (lifecycle.isStopped || cluster.isRemoved) return "stopping";
    return isCatchingUp() ? "catching up" : undefined;
  }

  get #lastingStall(): Stall | undefined {
    const { stall, stalledTicks } = this.#checker;
    return stalledTicks >= LASTING_ELECTION_TIMEOUTS * this.#electionTicks ? stall : undefined;
  }

  onCheck(run: () => void): () => void {
    this.#listeners.add(run);
    return () => void this.#listeners.delete(run);
  }

  withdraw(isChosen: (requester: Requester) => boolean, error: EtcdError): void {
    const { proposals, reads } = this.#options.driver;
    proposals.withdraw(isChosen, error);
    reads.withdraw(isChosen, error);
  }

  followerAnswered(id: bigint): void {
    this.#answered.add(id);
  }

  leaderChanged(): void {
    const { raft } = this.#options;
    this.#answered.clear();
    if (raft.leader === NONE) return;
    raft.isCutOff = false;
    this.#checker.leaderElected();
    if (this.#checker.stall !== undefined) this.#probe();
  }

  heartbeat(): void {
    const { driver, raft, network } = this.#options;
    this.#isLossy = network.isLossy?.(raft.leader) === true;
    const isStill = this.#advances.isMissing(raft.applied + driver.reads.slices, true);
    this.#staleTicks = isStill && this.isUnsteady ? this.#staleTicks + 1 : 0;
    // The clients of an only member have nowhere else to go.
    if (driver.node.raft.tracker.ids.length === 1) return this.#recovered();
    const waits = this.#waits();
    this.#checker.tick(waits, this.patienceTicks);
    const { stall, waitedTicks } = this.#checker;
    this.#isSlow = !raft.isLeader && (this.#isSlow || waitedTicks >= this.patienceTicks);
    raft.isCutOff = waits["cut off"] && stall === "cut off";
    // A single write may be lost or slow. A read tells whether the way to the leader is at fault.
    const lacksWrites = this.#writes.isMissing(driver.proposals.claimed, driver.proposals.size > 0);
    // A read makes the leader send heartbeats, which would keep a silent one from being replaced.
    const isInDoubt = (this.#isSlow || this.#staleTicks >= this.patienceTicks) && !waits["cut off"];
    if (stall !== undefined || isInDoubt || (lacksWrites && !raft.isLeader)) this.#probe();
    this.#announce();
  }

  /** Call it before the member refuses or awaits its last requests. */
  stopping(): void {
    this.withdraw((requester) => requester === PROBE, errors.Stopped);
    this.#announce();
  }

  get patienceTicks(): number {
    const { driver, settings } = this.#options;
    const local = Math.max(PATIENCE_HEARTBEATS, PATIENCE_ELECTION_TIMEOUTS * this.#electionTicks);
    return Math.round(local + (2 * driver.distance.roundTrips.requestMs) / settings.heartbeatMs);
  }

  #waits(): Waits {
    const { raft, driver } = this.#options;
    const { reads } = driver;
    const isLeaderSilent = this.#contacts.isMissing(raft.leaderMessages, true);
    // Uncommitted entries do not count: while a quorum's disks are slow, no member is better off.
    const isBehind = raft.applied < raft.committed || reads.awaitsApply;
    return {
      "cut off": raft.isLeader ? !this.#takeQuorum() : isLeaderSilent,
      "reads unconfirmed": this.#rounds.isMissing(reads.confirmations, reads.isBusy),
      "not applying": this.#applies.isMissing(raft.applied + reads.slices, isBehind),
    };
  }

  #takeQuorum(): boolean {
    const { id, cluster } = this.#options;
    const heard = cluster.voters.filter((voter) => voter === id || this.#answered.has(voter));
    if (heard.length < quorumSize(cluster.voters.length)) return false;
    this.#answered.clear();
    return true;
  }

  #probe(): void {
    const { driver, raft, lifecycle, settings } = this.#options;
    if (this.#isProbing || raft.leader === NONE || lifecycle.isStopped) return;
    this.#isProbing = true;
    const refused = (): void => void (this.#isProbing = false);
    const startMs = driver.nowMs;
    const lateMs = startMs + this.patienceTicks * settings.heartbeatMs;
    const done = (): void => {
      this.#isProbing = false;
      this.#isSlow &&= driver.nowMs >= lateMs;
      const ageTicks = Math.floor((driver.nowMs - startMs) / settings.heartbeatMs);
      this.#staleTicks = Math.min(this.#staleTicks, ageTicks);
      this.#recovered();
    };
    driver.reads.add({ done, refused }, driver.nowMs, true, PROBE);
    driver.wake();
  }

  #recovered(): void {
    this.#options.raft.isCutOff = false;
    this.#checker.recovered();
    this.#announce();
  }

  #announce(): void {
    const { logger, snapshots } = this.#options;
    const isObstructed = this.obstacle !== undefined;
    const isImpaired = isObstructed || this.isStale;
    if (!isImpaired && !this.#wasImpaired) return;
    this.#wasImpaired = isImpaired;
    const reason = this.#lastingStall;
    // Waiting for a snapshot is ordinary work.
    if (reason !== undefined && !this.#hasWarned && !snapshots.isArriving) {
      logger.warn("this member cannot serve; sending its clients to other members", { reason });
      this.#hasWarned = true;
    } else if (!isObstructed && this.#hasWarned) {
      logger.info("this member serves again");
      this.#hasWarned = false;
    }
    for (const run of this.#listeners) run();
  }
}
