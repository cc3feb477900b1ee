/**
 * Periodic timers that fire together, so that the process wakes up less often. A member has about
 * ten such timers. Unaligned, they woke an idle member over 50 times a second, and a wake-up costs
 * more than their work. A periodic check should return early when nothing is wrong.
 */
import type { Timer } from "#io";

/** Timers fire only at multiples of this interval, so that they share wake-ups. */
export const GRID_MS = 50;
/**
 * If a timer's period is a multiple of this longer interval, the timer is aligned to it instead of
 * to `GRID_MS`. With default settings, that applies to a member's timers.
 */
const COARSE_GRID_MS = 2 * GRID_MS;

interface Periodic {
  readonly periodMs: number;
  readonly gridMs: number;
  readonly run: () => void;
  dueMs: number;
}

export class PeriodicTimers {
  readonly #nowMs: () => number;
  readonly #after: (delayMs: number, run: () => void) => Timer;
  readonly #periodics = new Set<Periodic>();
  #alarm: Timer | undefined;
  #alarmMs = Number.POSITIVE_INFINITY;

  constructor(nowMs: () => number, after: (delayMs: number, run: () => void) => Timer) {
    this.#nowMs = nowMs;
    this.#after = after;
  }

  /** `periodMs` is a multiple of `GRID_MS`. The first call is up to 100 ms late, never early. */
  every(periodMs: number, run: () => void): Timer {
    const gridMs = periodMs % COARSE_GRID_MS === 0 ? COARSE_GRID_MS : GRID_MS;
    const dueMs = Math.ceil(this.#nowMs() / gridMs) * gridMs + periodMs;
    const periodic = { periodMs, gridMs, run, dueMs };
    this.#periodics.add(periodic);
    this.#wakeAt(dueMs);
    return { cancel: () => void this.#periodics.delete(periodic) };
  }

  #wakeAt(dueMs: number): void {
    if (dueMs >= this.#alarmMs) return;
    this.#alarm?.cancel();
    this.#alarmMs = dueMs;
    this.#alarm = this.#after(Math.max(1, Math.ceil(dueMs - this.#nowMs())), this.#fire);
  }

  readonly #fire = (): void => {
    // Assume that the due time has been reached. Node's timers count whole milliseconds, and can
    // fire one millisecond early.
    const nowMs = Math.max(this.#nowMs(), this.#alarmMs);
    this.#alarm = undefined;
    this.#alarmMs = Number.POSITIVE_INFINITY;
    const due: Periodic[] = [];
    let nextMs = Number.POSITIVE_INFINITY;
    for (const periodic of this.#periodics) {
      if (periodic.dueMs <= nowMs) {
        // Calls missed during a stall are skipped.
        periodic.dueMs = nowMs - (nowMs % periodic.gridMs) + periodic.periodMs;
        due.push(periodic);
      }
      nextMs = Math.min(nextMs, periodic.dueMs);
    }
    this.#wakeAt(nextMs);
    for (const periodic of due) if (this.#periodics.has(periodic)) periodic.run();
  };
}
