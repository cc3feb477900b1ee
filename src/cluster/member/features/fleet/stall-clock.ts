/** Measures how long a log index has failed to advance while work was pending. */
export class StallClock {
  #index: number | undefined;
  #sinceMs = 0;
  /** How long the index had been stalled at the last call to `observe`. */
  stalledMs = 0;

  observe(index: number, hasWork: boolean, nowMs: number): void {
    if (this.#index !== index || !hasWork) this.#sinceMs = nowMs;
    this.#index = index;
    this.stalledMs = nowMs - this.#sinceMs;
  }
}
