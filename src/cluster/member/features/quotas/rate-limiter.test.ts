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

test("RateLimiter: reports the busiest second for five to ten minutes, refused requests included", () => {
  const limiter = new RateLimiter();
  admitted(limiter, 5_100, 25);
  admitted(limiter, 6_100, 3);
  admitted(limiter, 301_000, 7);
  const rates = [301_000, 599_000, 600_000, 900_000].map((nowMs) =>
    limiter.requestsPerSecond(nowMs),
  );
  assert.deepEqual(rates, [25, 25, 7, 0]);
});
