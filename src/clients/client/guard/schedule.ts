/** Events that trigger a request are coalesced for this long. */
const TRIGGER_GAP_MS = 20;

/**
 * Tracks when a periodic request is due. If an attempt has not succeeded within twice the usual
 * response time, another is sent in parallel, so that one silent endpoint cannot make the guard
 * stale.
 */
export class Schedule {
  dueMs = Number.NEGATIVE_INFINITY;
  /** No attempt has succeeded since the last one began, so the next one is a retry. */
  isUnanswered = false;
  readonly #retryMsMin: number;
  readonly #retryMsMax: number;
  /** The last successful attempt's duration, and the shorter of the last two. */
  #lastTookMs = 0;
  #usualMs = 0;
  #sentMs = Number.NEGATIVE_INFINITY;
  #triggers = 0;

  constructor(retryMsMin: number, retryMsMax: number) {
    this.#retryMsMin = retryMsMin;
    this.#retryMsMax = retryMsMax;
  }

  /** Records an attempt. On success, call the returned function with the delay until the next. */
  begin(nowMs: number): (intervalMs: number, tookMs: number) => void {
    const triggers = this.#triggers;
    this.#sentMs = nowMs;
    this.isUnanswered = true;
    this.dueMs = nowMs + Math.min(Math.max(this.#retryMsMin, 2 * this.#usualMs), this.#retryMsMax);
    return (intervalMs, tookMs) => {
      this.isUnanswered = false;
      this.#usualMs = Math.min(this.#lastTookMs, tookMs);
      this.#lastTookMs = tookMs;
      if (this.#triggers === triggers) this.dueMs = nowMs + intervalMs;
    };
  }

  /** Makes the request due now, even if an attempt that is already in flight then succeeds. */
  trigger(): void {
    this.#triggers += 1;
    this.dueMs = Math.min(this.dueMs, this.#sentMs + TRIGGER_GAP_MS);
  }
}
