/**
 * Tracks whether this member can serve requests that need the cluster
 * (docs/internals/replication.md#failover).
 * Request admission, health probes, health reports and the fleet all read this one state.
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
  /** A learner that will be promoted automatically. */
  | "catching up"
  /**
   * The store has a bad checksum ("corrupt") or a digest mismatch ("inconsistent"). The member is
   * quarantined until its store is replaced with a copy from a peer.
   */
  | "corrupt"
  | "inconsistent"
  /** Quarantined because its data may be from another timeline, as after a disk rollback. */
  | "quarantined"
  | "halted"
  | "stopping";

export interface MemberServing {
  readonly state: ServingState;
  /** How long the member has been stalled or slow, in election timeouts; 0 if it is neither. */
  readonly age: number;
  /**
   * The number of heartbeat intervals without progress after which the member is considered
   * stalled. It grows with the round-trip time.
   */
  readonly thresholdTicks: number;
  /** Calls `run` at each heartbeat, and at once when the member recovers or stops. */
  onCheck(run: (isHeartbeat: boolean) => void): void;
  /**
   * Fails the waiting reads of the clients that `isChosen` selects. Also fails their writes that
   * are still queued, since those writes cannot take effect later.
   */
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
  /** Whether this member is a learner that will be promoted automatically. */
  readonly isCatchingUp: () => boolean;
  readonly settings: MemberSettings;
  readonly logger: Logger;
}

/** The stall threshold is the longer of these two times, plus the round trips of one request. */
const THRESHOLD_HEARTBEATS = 3;
const THRESHOLD_ELECTION_TIMEOUTS = 0.3;
/**
 * How many election timeouts a stall must last to fail readiness probes. Followers of a silent
 * leader start an election within this time.
 */
const LASTING_ELECTION_TIMEOUTS = 2;
const PROBE = internalRequester("serving probe");

/** Whether readiness probes pass. A stall fails them only once it outlasts an ordinary election. */
export function isReady({ state, age }: Pick<MemberServing, "age" | "state">): boolean {
  return isStall(state) ? age < LASTING_ELECTION_TIMEOUTS : state === "serving" || state === "slow";
}

/** Samples a progress counter at each heartbeat, to detect that it has stopped advancing. */
class Results {
  #count = 0;
  #wasAwaited = false;

  /**
   * Whether the member was waiting for progress both at the previous call and now, while the
   * progress counter `count` has not changed.
   */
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
  /** On the leader: the followers that have responded. Cleared each time they make up a quorum. */
  readonly #answered = new Set<bigint>();
  /**
   * Set when this follower has waited longer than the stall threshold. Cleared when a probe read
   * completes in time, or when a new leader is elected.
   */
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
      // Report a fenced member as "quarantined" even if its store is also under repair. The repair
      // states forward client calls to other members, which a fenced member must not do.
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
    // Skip stall detection in a single-member cluster, whose clients have nowhere else to go.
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
    // One late write does not prove a stall. It triggers a read that tests the link to the leader.
    const lacksWrites = this.#writes.isMissing(driver.proposals.claimed, driver.proposals.size > 0);
    // Do not probe a leader that has just gone silent: the read could make it send heartbeats,
    // which would delay the election of a successor.
    const isInDoubt = this.#isLate && !waits["cut off"];
    if (stall !== undefined || isInDoubt || (lacksWrites && !raft.isLeader)) this.#probe();
  }

  /**
   * Cancels the stall probe, and tells listeners that the member is stopping. Call it before the
   * member refuses or awaits its last requests.
   */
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
    // Uncommitted entries are not a local stall: slow disks on a quorum delay all members equally.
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
      // The warning is skipped while a snapshot arrives, because a stall is expected then.
      logger.warn("this member cannot serve; sending its clients to other members", { reason });
      this.#hasWarned = true;
    }
    for (const run of this.#listeners) run(isHeartbeat);
  }
}
