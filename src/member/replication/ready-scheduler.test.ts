import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime } from "../../testing/index.ts";
import { TURN_ROUNDS_MAX } from "../limits.ts";
import { ReadyScheduler } from "./ready-scheduler.ts";

function setUp(during: (turns: ReadyScheduler) => void = () => undefined) {
  const planned: (() => void)[] = [];
  const timers = Object.assign(new ManualTime(), { soon: (run: () => void) => planned.push(run) });
  const seen = { works: 0, ends: 0 };
  const work = (): void => {
    seen.works += 1;
    during(turns);
  };
  const turns: ReadyScheduler = new ReadyScheduler({ timers, work, ended: () => (seen.ends += 1) });
  return { turns, seen, planned };
}

const callbackEnd = () => new Promise((resolve) => void setImmediate(resolve));

test("turns: one hurried step → worked on before the loop's turn ends", async () => {
  const { turns, seen, planned } = setUp();
  turns.hurry();
  await callbackEnd();
  assert.deepEqual([seen, planned.length], [{ works: 1, ends: 1 }, 0]);
});

test("turns: more comes with a hurried step → all of it once, when the loop's turn ends", async () => {
  const { turns, seen, planned } = setUp();
  turns.hurry();
  turns.hurry();
  turns.wake();
  await callbackEnd();
  assert.deepEqual([seen.works, planned.length], [0, 1]);
  planned[0]?.();
  assert.deepEqual(seen, { works: 1, ends: 1 });
});

test("turns: news without end → the loop gets its turn between; after a stop, no work", () => {
  const { turns, seen, planned } = setUp((own) => own.wake());
  turns.wake();
  planned[0]?.();
  assert.deepEqual([seen.works, planned.length], [TURN_ROUNDS_MAX, 2]);
  turns.stop();
  planned[1]?.();
  assert.deepEqual([seen.works, planned.length], [TURN_ROUNDS_MAX, 2]);
});
