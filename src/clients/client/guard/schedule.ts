/**
 * When an event triggers a request, the request is sent at least this long after the previous one,
 * so that a burst of events causes few requests.
 */
const TRIGGER_GAP_MS = 20;

/**
 * Tracks when a periodic request is due. If an attempt has not succeeded within twice the usual
 * response time, another is sent in parallel, so that one silent endpoint cannot make the guard
 * stale.
 */
export class Schedule {
  dueMs = Number.NEGATIVE_INFINITY;
  /**
   * Whether no attempt has succeeded since the latest attempt began. If so, the next attempt is a
   * retry.
   */
  isUnanswered = false;
  readonly #retryMsMin: number;
  readonly #retryMsMax: number;
  /**
   * `#lastTookMs` is the duration of the last successful attempt. `#usualMs` is the shorter of the
   * last two such durations.
   */
  #lastTookMs = 0;
  #usualMs = 0;
  #sentMs = Number.NEGATIVE_INFINITY;
  #triggers = 0;

  constructor(retryMsMin: number, retryMsMax: number) {
    this.#retryMsMin = retryMsMin;
    this.#retryMsMax = retryMsMax;
  }

  /**
   * Records the start of an attempt, and schedules its retry. If the attempt succeeds, call the
   * returned function with the interval until the next request and the time that the attempt took.
   */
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

  /**
   * Makes the request due now, or TRIGGER_GAP_MS after the last attempt began if that is later. It
   * stays due even if an attempt that is already in flight then succeeds.
   */
  trigger(): void {
    this.#triggers += 1;
    this.dueMs = Math.min(this.dueMs, this.#sentMs + TRIGGER_GAP_MS);
  }
}
