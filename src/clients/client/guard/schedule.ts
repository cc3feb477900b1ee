/** Events that trigger a request are coalesced for this long. */
const TRIGGER_GAP_MS = 20;

/**
 * When a repeated request is due. It is sent again after `retryMs` unless it has succeeded by then,
 * without waiting for the earlier attempt: one silent endpoint must not use up the staleness bound.
 */
export class Schedule {
  dueMs = Number.NEGATIVE_INFINITY;
  /** No attempt has succeeded since the last one began, so the next one is a retry. */
  isUnanswered = false;
  readonly #retryMs: number;
  #sentMs = Number.NEGATIVE_INFINITY;
  #triggers = 0;

  constructor(retryMs: number) {
    this.#retryMs = retryMs;
  }

  /** Records an attempt. On success, call the returned function with the delay until the next. */
  begin(nowMs: number): (intervalMs: number) => void {
    const triggers = this.#triggers;
    this.#sentMs = nowMs;
    this.dueMs = nowMs + this.#retryMs;
    this.isUnanswered = true;
    return (intervalMs) => {
      this.isUnanswered = false;
      if (this.#triggers === triggers) this.dueMs = nowMs + intervalMs;
    };
  }

  /** Makes the request due now, even if an attempt that is already in flight then succeeds. */
  trigger(): void {
    this.#triggers += 1;
    this.dueMs = Math.min(this.dueMs, this.#sentMs + TRIGGER_GAP_MS);
  }
}
