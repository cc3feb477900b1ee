import assert from "node:assert/strict";
import { test } from "node:test";
import { Schedule } from "./schedule.ts";

/** When a request is sent again, after successful attempts that took these times. */
function retryMsAfter(...tookMs: number[]): number {
  const schedule = new Schedule(250, 1_000);
  for (const ms of tookMs) schedule.begin(0)(2_500, ms);
  schedule.begin(0);
  return schedule.dueMs;
}

test("Schedule: a distant cluster → a request is not repeated before its response can arrive", () => {
  assert.equal(retryMsAfter(300, 320), 600);
  assert.equal(retryMsAfter(900, 900), 1_000, "but often enough for the staleness bound");
});

test("Schedule: a near cluster → the shortest retry interval, also after one slow response", () => {
  assert.deepEqual([retryMsAfter(), retryMsAfter(2, 2), retryMsAfter(2, 900)], [250, 250, 250]);
});
