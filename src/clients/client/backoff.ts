import type { Timer, Timers } from "#io";
import { RETRY_MS_MAX, RETRY_MS_MIN } from "./limits.ts";

/** Exponential backoff between attempts. */
export class Backoff {
  readonly #timers: Timers;
  readonly #jitter: (ms: number) => number;
  #attempts = 0;
  #timer: Timer | undefined = undefined;
  #wake: () => void = () => undefined;

  constructor(timers: Timers, jitter: (ms: number) => number) {
    this.#timers = timers;
    this.#jitter = jitter;
  }

  /** Resolves after the next delay, or at once when `end` is called. */
  take(): Promise<void> {
    const delayMs = Math.min(RETRY_MS_MIN * 2 ** this.#attempts, RETRY_MS_MAX);
    this.#attempts = Math.min(this.#attempts + 1, 16);
    return new Promise((resolve) => {
      this.#wake = resolve;
      this.#timer = this.#timers.after(this.#jitter(delayMs), resolve);
    });
  }

  /** Returns to the minimum delay. */
  reset(): void {
    this.#attempts = 0;
  }

  /** Cuts the current delay short. */
  end(): void {
    this.#timer?.cancel();
    this.#wake();
  }
}
