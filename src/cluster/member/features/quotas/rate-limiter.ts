/** The period for tracking the peak request rate. A peak is kept for one to two periods. */
const PERIOD_SECONDS = 300;

/** One user's request rate on one member: a token bucket that holds one second of requests. */
export class RateLimiter {
  /** Tokens taken and not yet refilled. */
  #taken = 0;
  #refilledAtMs = 0;
  #second = 0;
  #requests = 0;
  #peak = 0;
  #previousPeak = 0;

  /** Counts a request, and returns whether it is within `perSecond`. */
  take(nowMs: number, perSecond: number): boolean {
    this.#advance(nowMs);
    this.#requests += 1;
    this.#peak = Math.max(this.#peak, this.#requests);
    const refill = ((nowMs - this.#refilledAtMs) * perSecond) / 1000;
    this.#taken = Math.max(0, this.#taken - refill);
    this.#refilledAtMs = nowMs;
    if (this.#taken + 1 > perSecond) return false;
    this.#taken += 1;
    return true;
  }

  /** The requests in the busiest recent second, including those over the limit. */
  requestsPerSecond(nowMs: number): number {
    this.#advance(nowMs);
    return Math.max(this.#peak, this.#previousPeak);
  }

  #advance(nowMs: number): void {
    const second = Math.floor(nowMs / 1000);
    if (second === this.#second) return;
    const periods = Math.floor(second / PERIOD_SECONDS) - Math.floor(this.#second / PERIOD_SECONDS);
    if (periods > 0) {
      this.#previousPeak = periods === 1 ? this.#peak : 0;
      this.#peak = 0;
    }
    this.#requests = 0;
    this.#second = second;
  }
}
