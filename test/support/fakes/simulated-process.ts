/**
 * One run of a process on shared simulated time. Its timers can be paused (SIGSTOP) and end with
 * it. A restart is a new SimulatedProcess on the same ManualTime.
 */
import type { Clock, Timer, Timers } from "#io";
import type { ManualTime } from "./manual-time.ts";

export class SimulatedProcess implements Clock, Timers {
  readonly #time: ManualTime;
  /** Callbacks queued during a pause, in order. */
  #held: (() => void)[] = [];
  #isPaused = false;
  #hasEnded = false;
  readonly #endRuns = new Set<() => void>();
  /** This host's wall clock skew. */
  wallOffsetMs = 0;
  /** The number of callbacks that were delayed by a pause. */
  heldRuns = 0;
  /** The number of wall clock reads while it was skewed. */
  wrongWallReads = 0;
  #rate = 1;
  /** The process's monotonic time and the true time when its clock rate was last set. */
  #rateSet = { ownMs: 0, trueMs: 0 };

  constructor(time: ManualTime) {
    this.#time = time;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Whole milliseconds, like a real host's clock. */
  wallMs(): number {
    if (this.wallOffsetMs !== 0) this.wrongWallReads += 1;
    return Math.floor(this.#time.wallMs() + this.wallOffsetMs);
  }

  monotonicMs(): number {
    const { ownMs, trueMs } = this.#rateSet;
    return ownMs + (this.#time.monotonicMs() - trueMs) * this.#rate;
  }

  /** From now on its clock and timers run at `rate` times the true speed, such as 1.01 or 0.9. */
  setRate(rate: number): void {
    this.#rateSet = { ownMs: this.monotonicMs(), trueMs: this.#time.monotonicMs() };
    this.#rate = rate;
  }

  every(periodMs: number, run: () => void): Timer {
    let isCancelled = false;
    let isHeld = false;
    const timer = this.#time.every(
      () => periodMs / this.#rate,
      () => {
        if (this.#hasEnded) return timer.cancel();
        // A timer that is due several times during a pause fires once.
        if (isHeld) return;
        isHeld = this.#isPaused;
        this.enter(() => {
          isHeld = false;
          if (!isCancelled) run();
        });
      },
    );
    const cancel = (): void => {
      isCancelled = true;
      timer.cancel();
    };
    return { cancel };
  }

  after(delayMs: number, run: () => void): Timer {
    let isCancelled = false;
    const timer = this.#time.after(delayMs / this.#rate, () => {
      this.enter(() => {
        if (!isCancelled) run();
      });
    });
    const cancel = (): void => {
      isCancelled = true;
      timer.cancel();
    };
    return { cancel };
  }

  soon(run: () => void): void {
    this.#time.soon(() => this.enter(run));
  }

  /** Runs a callback in this process: now, after a pause, or never if the process has ended. */
  enter(run: () => void): void {
    if (this.#hasEnded) return;
    if (!this.#isPaused) return run();
    this.heldRuns += 1;
    this.#held.push(run);
  }

  /** Resolves after `ms`, or never if the process ends first. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.after(ms, resolve));
  }

  /** Suspends the process, like SIGSTOP. */
  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    const held = this.#held;
    this.#held = [];
    for (const run of held) this.#time.soon(() => this.enter(run));
  }

  /**
   * Calls `run` when the process ends, or now if it has. Returns a function that unregisters it.
   */
  onEnd(run: () => void): () => void {
    if (this.#hasEnded) run();
    else this.#endRuns.add(run);
    return () => this.#endRuns.delete(run);
  }

  /** Ends the process. None of its timers or queued callbacks will run. */
  end(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#held = [];
    const runs = [...this.#endRuns];
    this.#endRuns.clear();
    for (const run of runs) run();
  }
}
