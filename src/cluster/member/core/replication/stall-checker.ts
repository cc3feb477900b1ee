/**
 * Decides when a member has waited too long for progress. It counts heartbeats rather than time, so
 * that a pause of the member's own process is not mistaken for a stall.
 *
 * A stall begins when a wait reaches the stall threshold, and ends only with `recovered`. A long
 * wait that succeeds raises the threshold for a while, so a member that is merely slow keeps
 * serving.
 */
import { assert } from "#base";

/**
 * The kinds of stall, in order: the leader or the quorum is silent, ReadIndex rounds do not
 * complete, or committed entries are not being applied.
 */
export type Stall = "cut off" | "reads unconfirmed" | "not applying";

/** For each kind of stall, whether the member waited without progress since the last heartbeat. */
export type Waits = Readonly<Record<Stall, boolean>>;

/** Ordered so that a cause is reported in preference to the stalls that follow from it. */
const STALLS: readonly Stall[] = ["cut off", "reads unconfirmed", "not applying"];
const SLOW_MARGIN = 1.5;

export function isStall(state: string): state is Stall {
  return STALLS.includes(state as Stall);
}

export class StallChecker {
  stall: Stall | undefined;
  /** Heartbeats since the start of the wait that caused the current stall; 0 without a stall. */
  stalledTicks = 0;
  readonly #timeoutTicks: number;
  readonly #waited: Record<Stall, number> = {
    "cut off": 0,
    "reads unconfirmed": 0,
    "not applying": 0,
  };
  #slowTicks = 0;
  #slowTicksLeft = 0;

  /**
   * A wait of `timeoutTicks` is long enough to fail requests. It counts as an outage, and does not
   * raise the stall threshold as a merely slow result does.
   */
  constructor(timeoutTicks: number) {
    this.#timeoutTicks = timeoutTicks;
  }

  /**
   * Updates the waits and detects a stall. Call it at each heartbeat. The stall threshold is
   * `stallThresholdTicks`, or higher after recent slow results.
   */
  tick(waits: Waits, stallThresholdTicks: number): void {
    if (this.#slowTicksLeft > 0) this.#slowTicksLeft -= 1;
    else this.#slowTicks = 0;
    for (const kind of STALLS) {
      if (waits[kind]) this.#waited[kind] += 1;
      else this.#endWait(kind);
    }
    const limit = Math.max(stallThresholdTicks, SLOW_MARGIN * this.#slowTicks);
    const overdue = STALLS.find((kind) => this.#waited[kind] >= limit);
    if (this.stall !== undefined) this.stalledTicks += 1;
    else if (overdue !== undefined) this.stalledTicks = this.#waited[overdue];
    this.stall = overdue ?? this.stall;
    assert((this.stall === undefined) === (this.stalledTicks === 0), "only a stall has a length");
  }

  /** The longest of the current waits, in heartbeats. */
  get waitedTicks(): number {
    return Math.max(...Object.values(this.#waited));
  }

  /**
   * Ends the stall. Call it when a linearizable read completes, which rules out every kind of
   * stall.
   */
  recovered(): void {
    for (const kind of STALLS) this.#endWait(kind);
    this.stall = undefined;
    this.stalledTicks = 0;
  }

  /** Resets a raised stall threshold, since waiting longer is pointless without a leader. */
  leaderLost(): void {
    this.#slowTicks = 0;
  }

  /**
   * Restarts the waits, so that the time spent on the election does not raise the stall threshold.
   */
  leaderElected(): void {
    this.#waited["cut off"] = 0;
    this.#waited["reads unconfirmed"] = 0;
  }

  #endWait(kind: Stall): void {
    const ticks = this.#waited[kind];
    this.#waited[kind] = 0;
    if (ticks >= this.#timeoutTicks || SLOW_MARGIN * ticks < this.#slowTicks) return;
    this.#slowTicks = Math.max(this.#slowTicks, ticks);
    this.#slowTicksLeft = 2 * this.#timeoutTicks;
  }
}
