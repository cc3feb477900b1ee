import type { Timer, Timers } from "#io";

/** Runs a step repeatedly, never twice at once. The step resolves to the delay before the next. */
export class Loop {
  readonly #timers: Timers;
  readonly #step: () => Promise<number>;
  readonly #onError: (error: unknown) => void;
  #timer: Timer | undefined;
  #running: Promise<void> | undefined;
  #isWoken = false;
  #isStopped = false;

  /** If `step` rejects, the loop stops and calls `onError`. */
  constructor(timers: Timers, step: () => Promise<number>, onError: (error: unknown) => void) {
    this.#timers = timers;
    this.#step = step;
    this.#onError = onError;
  }

  /** Runs the step now, or right after the one in progress. */
  wake(): void {
    if (this.#isStopped) return;
    this.#isWoken = true;
    this.#timer?.cancel();
    // Start in a microtask, so that `#running` is already set if the step itself calls `wake`.
    this.#running ??= Promise.resolve().then(() => this.#run());
  }

  async #run(): Promise<void> {
    try {
      let delayMs = 0;
      while (this.#isWoken && !this.#isStopped) {
        this.#isWoken = false;
        delayMs = await this.#step();
      }
      if (!this.#isStopped) this.#timer = this.#timers.after(delayMs, () => this.wake());
    } catch (error) {
      this.#isStopped = true;
      this.#onError(error);
    }
    this.#running = undefined;
  }

  /** Stops the loop, and resolves when the step in progress has ended. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    await this.#running;
  }
}
