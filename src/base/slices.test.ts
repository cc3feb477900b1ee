import assert from "node:assert/strict";
import { test } from "node:test";
import { type Sliced, SlicedTask, WorkBudget } from "./slices.ts";

function* count(to: number, budget: WorkBudget, log: string[]): Sliced<{ to: number }> {
  try {
    for (let at = 0; at < to; at += 1) if (budget.spend(1)) yield;
    return { to };
  } finally {
    log.push("ended");
  }
}

test("sliced task: work within one slice → the result, and no task", () => {
  assert.deepEqual(SlicedTask.start(count(9, new WorkBudget(10), [])), { to: 9 });
});

test("sliced task: more work → one slice per step", () => {
  const budget = new WorkBudget(10);
  const task = SlicedTask.start(count(25, budget, []));
  assert.ok(task instanceof SlicedTask);
  assert.equal(budget.spent, 10);
  assert.deepEqual([task.step(), budget.spent], [undefined, 20]);
  assert.deepEqual([task.step(), budget.spent], [{ to: 25 }, 25]);
  assert.equal(budget.left, 5);
});

test("sliced task: canceled → its cleanup runs once, and no more work", () => {
  const log: string[] = [];
  const budget = new WorkBudget(10);
  const task = SlicedTask.start(count(25, budget, log));
  assert.ok(task instanceof SlicedTask);
  task.cancel();
  task.cancel();
  assert.deepEqual([log, budget.spent], [["ended"], 10]);
});
