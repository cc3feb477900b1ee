import { backoffMs, type Timers } from "#io";
import { pause } from "./abort.ts";
import { RETRY_MS_MAX, RETRY_MS_MIN } from "./limits.ts";

/** Exponential backoff between attempts. */
export class Backoff {
  readonly #timers: Timers;
  readonly #jitter: (ms: number) => number;
  #attempts = 0;

  constructor(timers: Timers, jitter: (ms: number) => number) {
    this.#timers = timers;
    this.#jitter = jitter;
  }

  /** Resolves after the next delay, or at once when `signal` is aborted. */
  async take(signal?: AbortSignal): Promise<void> {
    const delayMs = backoffMs(this.#attempts, RETRY_MS_MIN, RETRY_MS_MAX);
    this.#attempts += 1;
    if (signal?.aborted !== true) await pause(this.#timers, this.#jitter(delayMs), signal);
  }

  /** Returns to the minimum delay. */
  reset(): void {
    this.#attempts = 0;
  }
}
