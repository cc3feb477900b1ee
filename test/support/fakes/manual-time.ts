/** A Clock and Timers whose time moves only when the test advances it. */
import { Heap } from "#base";
import type { Clock, Timer, Timers } from "#io";

/** This many timers at one instant mean that a timer keeps rescheduling itself. */
const AT_ONCE_MAX = 1_000_000;

interface Due {
  atMs: number;
  readonly order: number;
  /** Evaluated for every period, since a simulated clock's rate may change. */
  readonly periodMs: (() => number) | undefined;
  readonly run: () => void;
  position: number;
}

function newQueue(): Heap<Due> {
  return new Heap({
    before: (a, b) => a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order),
    positionOf: (due) => due.position,
    place: (due, position) => {
      due.position = position;
    },
  });
}

export class ManualTime implements Clock, Timers {
  #nowMs: number;
  #order = 0;
  #due = newQueue();
  #soon: (() => void)[] = [];

  constructor(startMs = 1_000_000) {
    this.#nowMs = startMs;
  }

  wallMs(): number {
    return this.#nowMs;
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  /** When the next timer is due, or undefined if there is none. */
  get nextDueMs(): number | undefined {
    return this.#due.peek()?.atMs;
  }

  /** Whether any `soon` callbacks are pending. */
  get hasSoon(): boolean {
    return this.#soon.length > 0;
  }

  after(delayMs: number, run: () => void): Timer {
    return this.#add(delayMs, undefined, run);
  }

  every(periodMs: number | (() => number), run: () => void): Timer {
    const period = typeof periodMs === "number" ? () => periodMs : periodMs;
    return this.#add(period(), period, run);
  }

  soon(run: () => void): void {
    this.#soon.push(run);
  }

  #add(delayMs: number, periodMs: (() => number) | undefined, run: () => void): Timer {
    this.#order += 1;
    const due = { atMs: this.#nowMs + delayMs, order: this.#order, periodMs, run, position: -1 };
    this.#due.push(due);
    return { cancel: () => this.#due.remove(due) };
  }

  /** Drops all timers and pending callbacks, as a crash does. */
  crash(): void {
    this.#due.clear();
    this.#soon = [];
  }

  /** Runs the pending `soon` callbacks, and those that they add, until none is left. */
  turn(): void {
    while (this.#soon.length > 0) {
      const runs = this.#soon;
      this.#soon = [];
      for (const run of runs) run();
    }
  }

  /**
   * Advances time, running each due timer in order at its own instant. Throws if timers keep firing
   * without time moving.
   */
  advance(byMs: number): void {
    const endMs = this.#nowMs + byMs;
    let atOnce = 0;
    this.turn();
    for (;;) {
      const next = this.#due.peek();
      if (next === undefined || next.atMs > endMs) break;
      atOnce = next.atMs > this.#nowMs ? 0 : atOnce + 1;
      if (atOnce > AT_ONCE_MAX) throw new Error(`time stands still at ${this.#nowMs} ms`);
      this.#nowMs = Math.max(this.#nowMs, next.atMs);
      if (next.periodMs === undefined) {
        this.#due.remove(next);
      } else {
        next.atMs += next.periodMs();
        this.#due.update(next);
      }
      next.run();
      this.turn();
    }
    this.#nowMs = endMs;
  }
}
