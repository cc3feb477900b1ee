import assert from "node:assert/strict";
import { test } from "node:test";
import { PeriodicTimers } from "./periodic-timers.ts";

function world() {
  const time = { nowMs: 0, wakeUps: 0 };
  const alarms = new Set<{ atMs: number; run: () => void }>();
  const timers = new PeriodicTimers(
    () => time.nowMs,
    (delayMs, run) => {
      const alarm = { atMs: time.nowMs + delayMs, run };
      alarms.add(alarm);
      return { cancel: () => void alarms.delete(alarm) };
    },
  );
  const passTo = (endMs: number) => {
    while (time.nowMs < endMs) {
      time.nowMs += 1;
      for (const alarm of alarms) {
        if (alarm.atMs > time.nowMs) continue;
        alarms.delete(alarm);
        time.wakeUps += 1;
        alarm.run();
      }
    }
  };
  const record = (periodMs: number) => {
    const calls: number[] = [];
    return { calls, timer: timers.every(periodMs, () => calls.push(time.nowMs)) };
  };
  return { time, alarms, timers, passTo, record };
}

test("PeriodicTimers: timers started at different times share wake-ups and never fire early", () => {
  const { time, passTo, record } = world();
  const slow = record(200);
  passTo(7);
  const fast = record(50);
  passTo(33);
  const medium = record(100);
  passTo(400);
  assert.deepEqual(slow.calls, [200, 400]);
  assert.deepEqual(fast.calls, [100, 150, 200, 250, 300, 350, 400]);
  assert.deepEqual(medium.calls, [200, 300, 400]);
  assert.equal(time.wakeUps, 7);
});

test("PeriodicTimers: a stall → one call, not one for each missed period", () => {
  const { time, passTo, record } = world();
  const { calls } = record(100);
  time.nowMs = 1_020;
  passTo(1_200);
  assert.deepEqual(calls, [1_021, 1_100, 1_200]);
});

test("PeriodicTimers: a timer cancelled during the same wake-up does not run, and no timeout remains", () => {
  const { alarms, timers, passTo, record } = world();
  const first = timers.every(50, () => {
    first.cancel();
    second.timer.cancel();
  });
  const second = record(50);
  passTo(200);
  assert.deepEqual([second.calls, alarms.size], [[], 0]);
});
