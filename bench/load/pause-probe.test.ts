import assert from "node:assert/strict";
import { test } from "node:test";
import { WaitTimer } from "./pause-probe.ts";

test("WaitTimer: a wait over punctual ticks counts in full, and the time between waits does not", () => {
  const timer = new WaitTimer();
  timer.start(0);
  for (let nowMs = 10; nowMs <= 200; nowMs += 10) timer.advance(nowMs);
  timer.stop(203);
  timer.advance(500);
  timer.start(1_000);
  timer.stop(1_001);
  assert.equal(timer.longestMs, 203);
});

test("WaitTimer: the probe's own pause counts as a tick and a half", () => {
  const timer = new WaitTimer();
  timer.start(0);
  timer.stop(900);
  assert.equal(timer.longestMs, 15);
});
