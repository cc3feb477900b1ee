import assert from "node:assert/strict";
import { test } from "node:test";
import { LogBudget } from "./log-budget.ts";

test("LogBudget: allows ten lines per second", () => {
  const budget = new LogBudget();
  const allowed = Array.from({ length: 3000 }, (_, nowMs) => budget.take(nowMs)).filter(Boolean);
  assert.equal(allowed.length, 30);
});
