/**
 * When a member stands for election before its timeout says so: alone in its cluster, right after a
 * start, and when the leader's process is seen to be gone. Each is only about time: whether it wins
 * is the consensus's matter, and with pre-vote a mistake disturbs nobody.
 */
import { Prng, quorumSize } from "../../base/index.ts";
import { NONE } from "../../raft/index.ts";
import type { Entropy, Timers } from "../../io/index.ts";
import type { Driver } from "../replication/driver.ts";

export interface ElectionsOptions {
  readonly id: bigint;
  readonly driver: Pick<Driver, "leader" | "campaign" | "forgetLeader" | "tick">;
  readonly timers: Timers;
  readonly entropy: Entropy;
  readonly electionTicks: number;
  readonly isAdvancing: boolean;
  readonly voters: () => readonly bigint[];
  readonly isConnected: (id: bigint) => boolean;
}

/** Followers that lost their leader at the same moment should not all stand at the same moment. */
const SPREAD_MS = 30;
/** Doubled with each try: votes of members far away may still be on their way. */
const RETRY_MS = 100;
/** The last one comes when the ordinary timeouts have ended. */
const TRIES_MAX = 4;
/** Ticks that are left of the first timeout, at least. */
const TICKS_LEFT = 2;
/** Ticks after the start in which the first timeout may still be cut short. */
const START_TICKS = 50;

export class Elections {
  readonly #options: ElectionsOptions;
  readonly #prng: Prng;
  #startTicks = 0;
  #isTrying = false;

  constructor(options: ElectionsOptions) {
    this.#options = options;
    this.#prng = new Prng(options.entropy.bytes(4).readUInt32BE(0));
    if (!options.isAdvancing) this.#startTicks = START_TICKS;
  }

  /** A lone voter has nobody to wait for. */
  standIfAlone(): void {
    const { driver, id, voters } = this.#options;
    if (driver.leader !== NONE) return;
    const all = voters();
    if (all.length === 1 && all[0] === id) driver.campaign();
  }

  /** Each tick: at first, time is passed quickly as soon as enough members are there to vote. */
  tick(): void {
    if (this.#startTicks >= START_TICKS) return;
    this.#startTicks += 1;
    const { driver, id, voters, isConnected, electionTicks } = this.#options;
    if (driver.leader !== NONE) {
      this.#startTicks = START_TICKS;
      return;
    }
    const all = voters();
    const present = all.filter((voter) => voter === id || isConnected(voter)).length;
    if (all.length === 0 || present < quorumSize(all.length)) return;
    this.#startTicks = START_TICKS;
    for (let tick = TICKS_LEFT; tick < electionTicks; tick += 1) driver.tick();
  }

  processGone(gone: bigint): void {
    const { driver, id, voters } = this.#options;
    if (gone !== driver.leader || gone === id || !voters().includes(id)) return;
    driver.forgetLeader();
    if (this.#isTrying) return;
    this.#isTrying = true;
    this.#tryLater(this.#prng.below(SPREAD_MS), 1);
  }

  #tryLater(delayMs: number, attempt: number): void {
    const { driver, timers } = this.#options;
    timers.after(delayMs, () => {
      this.#isTrying = driver.leader === NONE && attempt <= TRIES_MAX;
      if (!this.#isTrying) return;
      driver.campaign();
      const restMs = RETRY_MS * 2 ** (attempt - 1);
      this.#tryLater(restMs + this.#prng.below(restMs), attempt + 1);
    });
  }
}
