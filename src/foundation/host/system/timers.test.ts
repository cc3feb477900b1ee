import assert from "node:assert/strict";
import { mock, test } from "node:test";
import { holdingTimers, systemTimers } from "./timers.ts";

const DAY_MS = 86_400_000;

// Regression: with a backup period of 30 days, backups ran back to back.
test("systemTimers: a delay beyond setTimeout's range fires once and on time, unless cancelled", (t) => {
  mock.timers.enable({ apis: ["setTimeout"] });
  t.after(() => mock.timers.reset());
  const ran: string[] = [];
  systemTimers.after(60 * DAY_MS, () => ran.push("kept"));
  const cancelled = systemTimers.after(60 * DAY_MS, () => ran.push("cancelled"));
  for (let day = 0; day < 59; day += 1) mock.timers.tick(DAY_MS);
  cancelled.cancel();
  assert.deepEqual(ran, []);
  for (let day = 0; day < 90; day += 1) mock.timers.tick(DAY_MS);
  assert.deepEqual(ran, ["kept"]);
});

// Regression: `holdfast ctl --command-timeout 720h` timed out after 1 ms.
test("holdingTimers: a delay beyond setTimeout's range does not fire early", (t) => {
  mock.timers.enable({ apis: ["setTimeout"] });
  t.after(() => mock.timers.reset());
  const ran: string[] = [];
  holdingTimers.after(30 * DAY_MS, () => ran.push("30 days"));
  holdingTimers.after(Number.POSITIVE_INFINITY, () => ran.push("never")).cancel();
  for (let day = 0; day < 29; day += 1) mock.timers.tick(DAY_MS);
  assert.deepEqual(ran, []);
  for (let day = 0; day < 29; day += 1) mock.timers.tick(DAY_MS);
  assert.deepEqual(ran, ["30 days"]);
});

for (const [name, timers] of Object.entries({ systemTimers, holdingTimers })) {
  test(`${name}: a period beyond setInterval's range → once in each period, until cancelled`, (t) => {
    t.mock.timers.enable({ apis: ["setTimeout", "setInterval"] });
    let runs = 0;
    const runsAfter = (days: number): number => {
      for (let day = 0; day < days; day += 1) t.mock.timers.tick(DAY_MS);
      return runs;
    };
    // The mock accepts any period, but Node would run this one every millisecond.
    const intervals = t.mock.method(globalThis, "setInterval");
    const timer = timers.every(30 * DAY_MS + 1, () => (runs += 1));
    assert.equal(intervals.mock.callCount(), 0);
    assert.deepEqual([runsAfter(29), runsAfter(16), runsAfter(30)], [0, 1, 2]);
    timer.cancel();
    assert.equal(runsAfter(90), 2);
    intervals.mock.restore();
  });
}
