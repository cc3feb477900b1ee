/** Wall and monotonic time. The lower layers use no clock: callers pass them `nowMs`. */
export interface Clock {
  /** Milliseconds since the Unix epoch; may jump. For displayed timestamps and for IDs. */
  wallMs(): number;
  /** Milliseconds from an arbitrary start; never goes back. For timeouts and leases. */
  monotonicMs(): number;
  /**
   * Starts a measurement. The returned function reports how many milliseconds file I/O has waited
   * for a CPU since then, or undefined if that is unknown. Starting and reading a measurement are
   * both too slow to do for each request.
   */
  readonly measureCpuWait?: () => () => number | undefined;
}

export interface Timer {
  cancel(): void;
}

export interface Timers {
  /**
   * Calls `run` once, `delayMs` from now or later. Whether the timer keeps the process alive
   * depends on the implementation.
   */
  after(delayMs: number, run: () => void): Timer;
  every(periodMs: number, run: () => void): Timer;
  /** Calls `run` after the I/O of the current event-loop iteration has been handled. */
  soon(run: () => void): void;
}
