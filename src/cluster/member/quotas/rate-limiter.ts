/** One user's request rate on one member: a token bucket that holds one second of requests. */
export class RateLimiter {
  /** Tokens taken and not yet refilled. */
  #taken = 0;
  #refilledAtMs = 0;
  #second = 0;
  #requests = 0;
  #previousRequests = 0;

  /** Counts a request, and returns whether it is within `perSecond`. */
  take(nowMs: number, perSecond: number): boolean {
    this.#advance(nowMs);
    this.#requests += 1;
    const refill = ((nowMs - this.#refilledAtMs) * perSecond) / 1000;
    this.#taken = Math.max(0, this.#taken - refill);
    this.#refilledAtMs = nowMs;
    if (this.#taken + 1 > perSecond) return false;
    this.#taken += 1;
    return true;
  }

  /** The requests in the last full second, including those over the limit. */
  requestsPerSecond(nowMs: number): number {
    this.#advance(nowMs);
    return this.#previousRequests;
  }

  #advance(nowMs: number): void {
    const second = Math.floor(nowMs / 1000);
    if (second === this.#second) return;
    this.#previousRequests = second === this.#second + 1 ? this.#requests : 0;
    this.#requests = 0;
    this.#second = second;
  }
}
