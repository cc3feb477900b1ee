import assert from "node:assert/strict";
import { test } from "node:test";
import { RateLimiter } from "./rate-limiter.ts";

function admitted(limiter: RateLimiter, nowMs: number, requests: number): number {
  return Array.from({ length: requests }, () => limiter.take(nowMs, 10)).filter(Boolean).length;
}

test("RateLimiter: admits a burst of one second, then the rate, and saves up no more", () => {
  const limiter = new RateLimiter();
  assert.equal(admitted(limiter, 0, 50), 10);
  assert.equal(admitted(limiter, 350, 50), 3);
  assert.equal(admitted(limiter, 400, 50), 1);
  assert.equal(admitted(limiter, 60_000, 50), 10);
});

test("RateLimiter: reports the requests of the last full second, refused ones included", () => {
  const limiter = new RateLimiter();
  admitted(limiter, 5_100, 25);
  const rates = [5_900, 6_100, 7_100].map((nowMs) => limiter.requestsPerSecond(nowMs));
  assert.deepEqual(rates, [0, 25, 0]);
});
