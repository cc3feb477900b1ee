import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime } from "#fakes";
import { READY_RUNS_MAX } from "../common/limits.ts";
import { ReadyScheduler } from "./ready-scheduler.ts";

function setUp(during: (scheduler: ReadyScheduler) => void = () => undefined) {
  const planned: (() => void)[] = [];
  const timers = Object.assign(new ManualTime(), { soon: (run: () => void) => planned.push(run) });
  const seen = { works: 0, ends: 0 };
  const work = (): void => {
    seen.works += 1;
    during(scheduler);
  };
  const scheduler = new ReadyScheduler(timers);
  scheduler.listener = { work, ended: () => (seen.ends += 1) };
  return { scheduler, seen, planned };
}

const callbackEnd = () => new Promise((resolve) => void setImmediate(resolve));

test("ReadyScheduler: a single wakeNow runs the Ready loop right after the current callback", async () => {
  const { scheduler, seen, planned } = setUp();
  scheduler.wakeNow();
  await callbackEnd();
  assert.deepEqual([seen, planned.length], [{ works: 1, ends: 1 }, 0]);
});

test("ReadyScheduler: further wake-ups after wakeNow defer the Ready loop to the end of the event-loop iteration", async () => {
  const { scheduler, seen, planned } = setUp();
  scheduler.wakeNow();
  scheduler.wakeNow();
  scheduler.wake();
  await callbackEnd();
  assert.deepEqual([seen.works, planned.length], [0, 1]);
  planned[0]?.();
  assert.deepEqual(seen, { works: 1, ends: 1 });
});

test("ReadyScheduler: yields to the event loop under endless wake-ups, and is idle after stop", () => {
  const { scheduler, seen, planned } = setUp((own) => own.wake());
  scheduler.wake();
  planned[0]?.();
  assert.deepEqual([seen.works, planned.length], [READY_RUNS_MAX, 2]);
  scheduler.stop();
  planned[1]?.();
  assert.deepEqual([seen.works, planned.length], [READY_RUNS_MAX, 2]);
});
