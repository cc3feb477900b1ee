/**
 * Starts elections before the election timeout: for a single voter, right after startup, and when
 * the leader's process is known to be gone. This affects only timing: Raft still decides who wins.
 * With pre-vote a needless campaign disrupts no leader. It does disrupt a leadership transfer,
 * during which no voter has a leader, so a transfer ends the early campaigns.
 */
import { Prng } from "#base";
import { quorumSize } from "#quorum";
import { NONE } from "#raft";
import { backoffMs, type Entropy, type Timers } from "#io";
import type { Driver } from "../replication/driver.ts";
import type { RaftStatus } from "../replication/raft-status.ts";
import type { Distance } from "../replication/round-trips.ts";

export interface ElectionsOptions {
  readonly id: bigint;
  readonly driver: Pick<Driver, "campaign" | "forgetLeader" | "tick">;
  readonly raft: Pick<RaftStatus, "isLeaderOverdue" | "leader" | "transferTerm">;
  readonly replicas: { readonly includesSelf: boolean };
  readonly distance: Pick<Distance, "update">;
  readonly detector: { readonly mayCampaign: boolean };
  readonly timers: Timers;
  readonly entropy: Entropy;
  readonly electionTicks: number;
  readonly heartbeatMs: number;
  readonly isAdvancing: boolean;
  readonly hasPreVote: boolean;
  readonly voters: () => readonly bigint[];
  readonly isConnected: (id: bigint) => boolean;
}

/** Maximum random delay, so that followers that lose their leader do not all campaign at once. */
const JITTER_MS = 30;
/**
 * Round trips between the campaigns of distant followers, which campaign in order of ID so that
 * they do not split the vote.
 */
const STAGGER_ROUND_TRIPS = 2;
/**
 * If an early campaign elects no leader, the first retry waits for the longer of these two delays.
 * Each further retry doubles the wait.
 */
const RETRY_MS = 100;
const RETRY_ROUND_TRIPS = 3;
/** Limit on consecutive early campaigns, after which the normal election timeout applies. */
const TRIES_MAX = 4;
/**
 * At startup, a member skips most of its first election timeout, to elect a leader sooner. This
 * many ticks of the timeout remain.
 */
const TICKS_LEFT = 2;
/**
 * A member shortens its first election timeout only if a quorum connects within this many ticks
 * after startup.
 */
const START_TICKS = 50;

export class Elections {
  readonly #options: ElectionsOptions;
  readonly #prng: Prng;
  #startTicks = 0;
  #isTrying = false;
  /**
   * Raft's `transferTerm` at the time the leader was found missing. If Raft's value changes, a
   * leadership transfer has begun, and the early campaigns end.
   */
  #transferTerm = 0;

  constructor(options: ElectionsOptions) {
    this.#options = options;
    this.#prng = new Prng(options.entropy.bytes(4).readUInt32BE(0));
    if (!options.isAdvancing) this.#startTicks = START_TICKS;
  }

  /** Campaigns at once if this member is the only voter. */
  campaignIfAlone(): void {
    const { driver, raft, detector, id, voters } = this.#options;
    if (raft.leader !== NONE) return;
    const all = voters();
    if (all.length === 1 && all[0] === id) driver.campaign(detector.mayCampaign);
  }

  /**
   * After startup, fast-forwards the election timeout once, as soon as a quorum is connected. With
   * pre-vote it also campaigns if the next heartbeat does not come.
   */
  tick(): void {
    const { raft, replicas } = this.#options;
    // A learner never campaigns, so Raft would never clear its lost leader. A replica clears the
    // leader here, so that its clients learn of the outage.
    if (raft.isLeaderOverdue && replicas.includesSelf) this.#options.driver.forgetLeader();
    if (this.#startTicks >= START_TICKS) return;
    this.#startTicks += 1;
    const { driver, detector, id, voters, isConnected, electionTicks } = this.#options;
    if (!this.#lacksLeader) {
      this.#startTicks = START_TICKS;
      return;
    }
    const all = voters();
    const present = all.filter((voter) => voter === id || isConnected(voter)).length;
    if (all.length === 0 || present < quorumSize(all.length)) return;
    this.#startTicks = START_TICKS;
    for (let tick = TICKS_LEFT; tick < electionTicks; tick += 1) driver.tick(detector.mayCampaign);
    if (this.#options.hasPreVote && all.includes(id)) this.#tryAfter(this.#options.heartbeatMs);
  }

  processGone(gone: bigint): void {
    const { driver, raft, id, voters, replicas } = this.#options;
    if (gone !== raft.leader || gone === id) return;
    if (replicas.includesSelf) return driver.forgetLeader();
    if (!voters().includes(id)) return;
    driver.forgetLeader();
    this.#transferTerm = raft.transferTerm;
    this.#tryAfter(0, gone);
  }

  get #lacksLeader(): boolean {
    const { leader, transferTerm } = this.#options.raft;
    return leader === NONE && transferTerm === this.#transferTerm;
  }

  #tryAfter(delayMs: number, gone = NONE): void {
    const { distance, id, voters, isConnected } = this.#options;
    if (this.#isTrying) return;
    this.#isTrying = true;
    const ahead = voters().filter((voter) => voter < id && voter !== gone && isConnected(voter));
    const staggerMs = STAGGER_ROUND_TRIPS * distance.update().quorumMs;
    this.#tryLater(delayMs + ahead.length * staggerMs + this.#prng.below(JITTER_MS), 1);
  }

  #tryLater(delayMs: number, attempt: number): void {
    const { driver, distance, detector, timers } = this.#options;
    timers.after(delayMs, () => {
      this.#isTrying = this.#lacksLeader && attempt <= TRIES_MAX;
      if (!this.#isTrying) return;
      driver.campaign(detector.mayCampaign);
      const retryMs = Math.max(RETRY_MS, RETRY_ROUND_TRIPS * distance.update().quorumMs);
      const waitMs = backoffMs(attempt - 1, retryMs);
      this.#tryLater(waitMs + this.#prng.below(waitMs), attempt + 1);
    });
  }
}
