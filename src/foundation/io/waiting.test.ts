import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { ManualTime } from "#fakes";
import { backoffMs, sleep, waitAtMost, yieldToLoop } from "./waiting.ts";

test("sleep: the delay passes → true, and no listener stays on the signal", async () => {
  const time = new ManualTime();
  const { signal } = new AbortController();
  const slept = sleep(time, 20, signal);
  assert.equal(time.nextDueMs, time.monotonicMs() + 20);
  time.advance(20);
  assert.equal(await slept, true);
  assert.deepEqual(getEventListeners(signal, "abort"), []);
});

test("sleep: aborted during or before the delay → false, and no timer stays", async () => {
  const time = new ManualTime();
  const stop = new AbortController();
  const during = sleep(time, 20, stop.signal);
  stop.abort();
  const after = sleep(time, 20, stop.signal);
  assert.equal(time.nextDueMs, undefined);
  assert.deepEqual([await during, await after], [false, false]);
});

test("yieldToLoop: resumes in the next iteration, without a timer", async () => {
  const time = new ManualTime();
  const resumed = yieldToLoop(time);
  assert.deepEqual([time.nextDueMs, time.hasSoon], [undefined, true]);
  time.advance(0);
  await resumed;
});

test("waitAtMost: the work settles in time → its outcome, and no timer stays", async () => {
  const time = new ManualTime();
  assert.equal(await waitAtMost(time, 20, Promise.resolve("done")), "done");
  await assert.rejects(waitAtMost(time, 20, Promise.reject(new Error("failed"))), /failed/);
  assert.equal(time.nextDueMs, undefined);
});

test("waitAtMost: the limit passes → undefined, and a later failure is handled", async () => {
  const time = new ManualTime();
  const work = Promise.withResolvers<string>();
  const waited = waitAtMost(time, 20, work.promise);
  time.advance(20);
  assert.equal(await waited, undefined);
  work.reject(new Error("too late"));
});

test("backoffMs: doubles up to the maximum, after any number of retries", () => {
  const delays = [0, 1, 2, 3, 5_000].map((retry) => backoffMs(retry, 50, 300));
  assert.deepEqual(delays, [50, 100, 200, 300, 300]);
});
