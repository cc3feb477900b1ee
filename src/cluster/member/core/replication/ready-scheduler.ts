/**
 * Schedules the Ready loop. It normally runs at the end of the event-loop iteration, so that
 * requests are batched, but runs sooner for a lone request (docs/internals/replication.md).
 *
 * Invariant: passes never nest, and until `stop` every wake-up is followed by a pass.
 */
import { afterCallback } from "#base";
import type { Timers } from "#io";
import { READY_RUNS_MAX } from "../common/limits.ts";

export interface ReadyListener {
  /** One run of the Ready loop. Must not throw. */
  readonly work: () => void;
  /** Called after the last of a series of consecutive `work` calls. */
  readonly ended: () => void;
}

export class ReadyScheduler {
  /**
   * The Ready loop's callbacks. The loop sets this field when it is constructed, before the first
   * wake-up.
   */
  listener: ReadyListener | undefined;
  isStopped = false;
  readonly #timers: Timers;
  #isScheduled = false;
  #isHurried = false;
  /** Whether there has been a wake-up since the last call to `work` began. */
  #hasWork = false;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  wake(): void {
    this.#hasWork = true;
    if (this.#isScheduled || this.isStopped) return;
    this.#isScheduled = true;
    this.#timers.soon(this.#runPass);
  }

  /**
   * Like `wake`, but runs the Ready loop right after the current callback. A second wake-up before
   * then indicates load, so the run is deferred to the end of the event-loop iteration.
   */
  wakeNow(): void {
    if (this.#isScheduled || this.#isHurried) return this.wake();
    this.#hasWork = true;
    this.#isHurried = true;
    afterCallback(this.#runHurriedPass);
  }

  stop(): void {
    this.isStopped = true;
  }

  readonly #runHurriedPass = (): void => {
    this.#isHurried = false;
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#runPass();
  };

  /** Runs `work`, and repeats it up to a limit while it causes further wake-ups. */
  readonly #runPass = (): void => {
    for (let round = 0; round < READY_RUNS_MAX; round += 1) {
      if (!this.#hasWork || this.isStopped) break;
      this.#hasWork = false;
      this.listener?.work();
    }
    this.#isScheduled = false;
    if (this.#hasWork) this.wake();
    this.listener?.ended();
  };
}
