import assert from "node:assert/strict";
import { test } from "node:test";
import { withinBudget } from "./limits.ts";

test("withinBudget: a budget lowers a limit, and never raises it", () => {
  assert.deepEqual(
    [undefined, 5, 20].map((budget) => withinBudget(10, budget)),
    [10, 5, 10],
  );
});
