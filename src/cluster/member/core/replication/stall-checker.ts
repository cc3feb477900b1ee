/**
 * Decides when a member has waited too long for a result. It counts heartbeats, not time, so a
 * pause of the member's own process is no evidence.
 *
 * A stall begins when a wait exceeds the patience, and ends only with `recovered`. A long wait that
 * ends in a result raises the patience for a while: what is merely slow keeps serving.
 */
import { assert } from "#base";

/** No word from a leader or a quorum; no ReadIndex round ends; no committed entry is applied. */
export type Stall = "cut off" | "reads unconfirmed" | "not applying";

/** For each kind of result: whether it was awaited throughout the last heartbeat, in vain. */
export type Waits = Readonly<Record<Stall, boolean>>;

/** Causes before their effects. */
const STALLS: readonly Stall[] = ["cut off", "reads unconfirmed", "not applying"];
const SLOW_MARGIN = 1.5;

export function isStall(state: string): state is Stall {
  return STALLS.includes(state as Stall);
}

export class StallChecker {
  stall: Stall | undefined;
  /** During a stall: the heartbeats since the wait began that led to it. Otherwise 0. */
  stalledTicks = 0;
  readonly #timeoutTicks: number;
  readonly #waited: Record<Stall, number> = {
    "cut off": 0,
    "reads unconfirmed": 0,
    "not applying": 0,
  };
  #slowTicks = 0;
  #slowTicksLeft = 0;

  /** A wait of `timeoutTicks` fails requests, so it counts as an outage and not as slowness. */
  constructor(timeoutTicks: number) {
    this.#timeoutTicks = timeoutTicks;
  }

  /** `stallThresholdTicks` applies unless results have been slow. */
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

  /** A linearizable read has completed, which takes every kind of result. */
  recovered(): void {
    for (const kind of STALLS) this.#endWait(kind);
    this.stall = undefined;
    this.stalledTicks = 0;
  }

  /** Without a leader no result will come, however slow the last ones were. */
  leaderLost(): void {
    this.#slowTicks = 0;
  }

  /** The wait for an election says nothing about the speed of the new leader. */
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
