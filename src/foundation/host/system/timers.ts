import type { Timer, Timers } from "#io";
import { GRID_MS, PeriodicTimers } from "./periodic-timers.ts";

/** The longest delay of a Node timer, about 24 days. Node treats a longer delay as 1 ms. */
const DELAY_MS_MAX = 2 ** 31 - 1;

class TimeoutTimer implements Timer {
  readonly #handle: NodeJS.Timeout;

  constructor(handle: NodeJS.Timeout) {
    this.#handle = handle;
    handle.unref();
  }

  cancel(): void {
    // clearTimeout cancels intervals as well as timeouts, as Node documents.
    clearTimeout(this.#handle);
  }
}

type After = Timers["after"];

/** Supports any delay by chaining timeouts of at most `DELAY_MS_MAX`. */
class LongTimer implements Timer {
  readonly #after: After;
  #step: Timer;

  constructor(after: After, delayMs: number, run: () => void) {
    this.#after = after;
    this.#step = this.#next(delayMs, run);
  }

  #next(delayMs: number, run: () => void): Timer {
    if (delayMs <= DELAY_MS_MAX) return this.#after(delayMs, run);
    return this.#after(DELAY_MS_MAX, () => {
      this.#step = this.#next(delayMs - DELAY_MS_MAX, run);
    });
  }

  cancel(): void {
    this.#step.cancel();
  }
}

function ofAnyDelay(after: After): After {
  return (delayMs, run) =>
    delayMs > DELAY_MS_MAX ? new LongTimer(after, delayMs, run) : after(delayMs, run);
}

/** Supports any period. One that is too long for `every` is made of successive delays. */
function ofAnyPeriod(every: Timers["every"], after: After): Timers["every"] {
  return (periodMs, run) => {
    if (periodMs <= DELAY_MS_MAX) return every(periodMs, run);
    const fire = (): void => {
      next = after(periodMs, fire);
      run();
    };
    let next = after(periodMs, fire);
    return { cancel: () => next.cancel() };
  };
}

const heldAfter = ofAnyDelay((delayMs, run) => holding(setTimeout(run, delayMs)));
const unheldAfter = ofAnyDelay((delayMs, run) => new TimeoutTimer(setTimeout(run, delayMs)));
const periodic = new PeriodicTimers(() => performance.now(), unheldAfter);

/** Node's timers. They do not keep the process alive. `soon` runs after pending I/O callbacks. */
export const systemTimers: Timers = {
  after: unheldAfter,
  every: ofAnyPeriod(
    (periodMs, run) =>
      periodMs > 0 && periodMs % GRID_MS === 0
        ? periodic.every(periodMs, run)
        : new TimeoutTimer(setInterval(run, periodMs)),
    unheldAfter,
  ),
  soon: (run) => {
    setImmediate(run);
  },
};

/** Like `systemTimers`, but a timer that was not cancelled keeps the process alive. */
export const holdingTimers: Timers = {
  after: heldAfter,
  every: ofAnyPeriod((periodMs, run) => holding(setInterval(run, periodMs)), heldAfter),
  soon: systemTimers.soon,
};

function holding(handle: NodeJS.Timeout): Timer {
  return { cancel: () => clearTimeout(handle) };
}
