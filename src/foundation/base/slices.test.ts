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

test("SlicedTask: start returns the result if the work finishes without yielding", () => {
  assert.deepEqual(SlicedTask.start(count(9, new WorkBudget(10), [])), { to: 9 });
});

test("SlicedTask: each step works until its budget is used up, then yields", () => {
  const budget = new WorkBudget(10);
  const task = SlicedTask.start(count(25, budget, []));
  assert.ok(task instanceof SlicedTask);
  assert.equal(budget.spent, 10);
  assert.deepEqual([task.step(), budget.spent], [undefined, 20]);
  assert.deepEqual([task.step(), budget.spent], [{ to: 25 }, 25]);
  assert.equal(budget.left, 5);
});

test("SlicedTask: cancel stops the work and runs its cleanup once", () => {
  const log: string[] = [];
  const budget = new WorkBudget(10);
  const task = SlicedTask.start(count(25, budget, log));
  assert.ok(task instanceof SlicedTask);
  task.cancel();
  task.cancel();
  assert.deepEqual([log, budget.spent], [["ended"], 10]);
});
