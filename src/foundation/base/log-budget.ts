const LINES_PER_SECOND = 10;

/** Limits a warning that an overloaded member would otherwise log for every request. */
export class LogBudget {
  #windowStartMs = Number.NEGATIVE_INFINITY;
  #lines = 0;

  /** Whether a line may be logged now. */
  take(nowMs: number): boolean {
    if (nowMs - this.#windowStartMs >= 1000) {
      this.#windowStartMs = nowMs;
      this.#lines = 0;
    }
    this.#lines += 1;
    return this.#lines <= LINES_PER_SECOND;
  }
}
