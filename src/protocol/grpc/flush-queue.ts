/**
 * Coalesces writes: each connection is flushed once for all responses produced by the current
 * callback, such as a socket read or a batch of applied entries. The flush runs right after that
 * callback, because waiting for the next event-loop iteration would cost as much as the response.
 */
import { afterCallback } from "#base";

export interface Flushable {
  flush(): void;
}

export class FlushQueue {
  readonly #run = (): void => this.flushNow();
  readonly #afterThis: (run: () => void) => void;
  #waiting: Flushable[] = [];

  /** `afterThis` schedules the flush. It must run its argument after the current callback ends. */
  constructor(afterThis: (run: () => void) => void = afterCallback) {
    this.#afterThis = afterThis;
  }

  /**
   * Calls `flushable.flush()` after the current callback. The caller must not add the same object
   * again before it is flushed.
   */
  add(flushable: Flushable): void {
    if (this.#waiting.length === 0) this.#afterThis(this.#run);
    this.#waiting.push(flushable);
  }

  /** Flushes immediately, for a caller that knows that its batch is complete. */
  flushNow(): void {
    const waiting = this.#waiting;
    if (waiting.length === 0) return;
    this.#waiting = [];
    for (const flushable of waiting) flushable.flush();
  }
}
