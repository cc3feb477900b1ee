/**
 * Whether this member can serve requests that need the cluster (docs/internals/failover.md). The gate,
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
import { isStall, type Stall, StallChecker, type Waits } from "./stall-checker.ts";

export type ServingState =
  | "serving"
  /** This follower loses packets or gets its results late, so another member may serve better. */
  | "slow"
  | Stall
  /** A learner that will get its vote without an operator. */
  | "catching up"
  /** Quarantined until it has a peer's store, after a bad checksum or a digest mismatch. */
  | "corrupt"
  | "inconsistent"
  /** Quarantined because its writes may not be the cluster's, as after a disk rollback. */
  | "quarantined"
  | "halted"
  | "stopping";

export interface MemberServing {
  readonly state: ServingState;
  /** For how many election timeouts it has been stalled, or else slow. Otherwise 0. */
  readonly age: number;
  /** For how many heartbeats a result may be missing. It grows with the distance to the leader. */
  readonly thresholdTicks: number;
  /** Calls `run` at each heartbeat, and at once when the member recovers or stops. */
  onCheck(run: (isHeartbeat: boolean) => void): void;
  /** Refuses the chosen clients' waiting reads, and those writes that can never take effect. */
  withdraw(isChosen: (requester: Requester) => boolean, error: EtcdError): void;
}

export interface ServingOptions {
  readonly id: bigint;
  readonly driver: Driver;
  readonly raft: RaftStatus;
  readonly network: Pick<PeerNetwork, "isLossy">;
  readonly lifecycle: Pick<Lifecycle, "isHalted" | "isStopped">;
  readonly cluster: { readonly voters: readonly bigint[]; readonly isRemoved: boolean };
  readonly repair: {
    readonly isQuarantined: boolean;
    readonly rollbackEvidence: string | undefined;
    readonly fenceReason: string | undefined;
  };
  readonly stateRepair: { readonly isQuarantined: boolean; readonly isCorrupt: boolean };
  readonly snapshots: { readonly isArriving: boolean };
  /** This member is a learner that will get its vote without an operator. */
  readonly isCatchingUp: () => boolean;
  readonly settings: MemberSettings;
  readonly logger: Logger;
}

/** A result is overdue after the longer of these, plus the round trips of a request. */
const THRESHOLD_HEARTBEATS = 3;
const THRESHOLD_ELECTION_TIMEOUTS = 0.3;
/** Followers of a silent leader campaign within this many election timeouts. */
const LASTING_ELECTION_TIMEOUTS = 2;
const PROBE = internalRequester("serving probe");

/** What the probes report. A stall counts only once it has outlasted an ordinary election. */
export function isReady({ state, age }: Pick<MemberServing, "age" | "state">): boolean {
  return isStall(state) ? age < LASTING_ELECTION_TIMEOUTS : state === "serving" || state === "slow";
}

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
  readonly #listeners: ((isHeartbeat: boolean) => void)[] = [];
  readonly #contacts = new Results();
  readonly #rounds = new Results();
  readonly #applies = new Results();
  readonly #writes = new Results();
  /** On the leader: who has responded since a quorum last did. */
  readonly #answered = new Set<bigint>();
  /** A result has been late, and no linearizable read has completed in time since. */
  #isLate = false;
  #slowTicks = 0;
  #isProbing = false;
  #hasWarned = false;

  constructor(options: ServingOptions) {
    const { settings } = options;
    this.#options = options;
    this.#electionTicks = electionTicksOf(settings);
    this.#checker = new StallChecker(requestTimeoutMsOf(settings) / settings.heartbeatMs);
  }

  get state(): ServingState {
    const { lifecycle, cluster, repair, stateRepair, isCatchingUp } = this.#options;
    if (repair.isQuarantined) {
      // The calls of a member under repair are forwarded, but a fenced side must not serve them.
      if (repair.fenceReason !== undefined) return "quarantined";
      const isRepairable = repair.rollbackEvidence === undefined && !lifecycle.isStopped;
      if (!isRepairable || !stateRepair.isQuarantined) return "quarantined";
      return stateRepair.isCorrupt ? "corrupt" : "inconsistent";
    }
    if (lifecycle.isHalted) return "halted";
    if (lifecycle.isStopped || cluster.isRemoved) return "stopping";
    if (isCatchingUp()) return "catching up";
    return this.#checker.stall ?? (this.#slowTicks > 0 ? "slow" : "serving");
  }

  get age(): number {
    return (this.#checker.stalledTicks || this.#slowTicks) / this.#electionTicks;
  }

  onCheck(run: (isHeartbeat: boolean) => void): void {
    this.#listeners.push(run);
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
    if (raft.leader === NONE) return this.#checker.leaderLost();
    raft.isCutOff = false;
    this.#checker.leaderElected();
    this.#isLate = false;
    this.#slowTicks = 0;
    if (this.#checker.stall !== undefined) this.#probe();
  }

  heartbeat(): void {
    // The clients of an only member have nowhere else to go.
    if (this.#options.driver.node.raft.tracker.ids.length > 1) this.#observe();
    else {
      this.#slowTicks = 0;
      this.#recovered();
    }
    this.#announce(true);
  }

  #observe(): void {
    const { driver, raft, network } = this.#options;
    const waits = this.#waits();
    this.#checker.tick(waits, this.thresholdTicks);
    const { stall, waitedTicks } = this.#checker;
    this.#isLate = !raft.isLeader && (this.#isLate || waitedTicks >= this.thresholdTicks);
    const isSlow = this.#isLate || network.isLossy?.(raft.leader) === true;
    this.#slowTicks = isSlow ? this.#slowTicks + 1 : 0;
    raft.isCutOff = waits["cut off"] && stall === "cut off";
    // A single write may be lost or slow. A read tells whether the way to the leader is at fault.
    const lacksWrites = this.#writes.isMissing(driver.proposals.claimed, driver.proposals.size > 0);
    // A read can make the leader send heartbeats, which keep a silent one from being replaced.
    const isInDoubt = this.#isLate && !waits["cut off"];
    if (stall !== undefined || isInDoubt || (lacksWrites && !raft.isLeader)) this.#probe();
  }

  /** Call it before the member refuses or awaits its last requests. */
  stopping(): void {
    this.withdraw((requester) => requester === PROBE, errors.Stopped);
    this.#announce(false);
  }

  get thresholdTicks(): number {
    const { driver, settings } = this.#options;
    const local = Math.max(THRESHOLD_HEARTBEATS, THRESHOLD_ELECTION_TIMEOUTS * this.#electionTicks);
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
    const lateMs = driver.nowMs + this.thresholdTicks * settings.heartbeatMs;
    const done = (): void => {
      this.#isProbing = false;
      this.#isLate &&= driver.nowMs >= lateMs;
      this.#recovered();
    };
    driver.reads.add({ done, refused }, driver.nowMs, true, PROBE);
    driver.wake();
  }

  #recovered(): void {
    const wasStalled = this.#checker.stall !== undefined;
    this.#options.raft.isCutOff = false;
    this.#checker.recovered();
    if (wasStalled) this.#announce(false);
  }

  #announce(isHeartbeat: boolean): void {
    const { logger, snapshots } = this.#options;
    const reason = this.state;
    if (isReady(this)) {
      if (this.#hasWarned) logger.info("this member serves again");
      this.#hasWarned = false;
    } else if (isStall(reason) && !this.#hasWarned && !snapshots.isArriving) {
      // Waiting for a snapshot is ordinary work.
      logger.warn("this member cannot serve; sending its clients to other members", { reason });
      this.#hasWarned = true;
    }
    for (const run of this.#listeners) run(isHeartbeat);
  }
}
