import assert from "node:assert/strict";
import { test } from "node:test";
import { COMMIT_BYTES } from "../../../../storage/backend/types.ts";
import { memoryBudgetsOf } from "./budgets.ts";

const MIB = 2 ** 20;
const REQUEST_BYTES = 1.5 * MIB;
const LIMITS = [64, 256, 300, 512, 4_096, 65_536].map((count) => count * MIB);

test("memoryBudgetsOf: the state gets half of what the runtime leaves, and at least an eighth", () => {
  const stateMiB = (limitMiB: number) => memoryBudgetsOf(limitMiB * MIB, REQUEST_BYTES).state / MIB;
  assert.deepEqual([128, 256, 512, 4_096].map(stateMiB), [16, 32, 160, 1_952]);
});

test("memoryBudgetsOf: a higher limit → no budget shrinks, and all are whole bytes", () => {
  const all = LIMITS.map((limit) => memoryBudgetsOf(limit + 1, REQUEST_BYTES));
  for (const [at, budgets] of all.entries()) {
    for (const [name, bytes] of Object.entries(budgets)) {
      assert.ok(Number.isInteger(bytes) && bytes >= (all[at - 1]?.[name] ?? 1), name);
    }
  }
});

test("memoryBudgetsOf: any limit → the overlay holds a commit, and a window is at least HTTP/2's", () => {
  for (const limit of LIMITS) {
    const { overlay, streamWindow } = memoryBudgetsOf(limit, REQUEST_BYTES);
    assert.ok(overlay >= 2 * COMMIT_BYTES);
    assert.ok(streamWindow >= 65_535);
  }
});

test("memoryBudgetsOf: very large requests → every queue still holds two", () => {
  const { queue, writes, log, receiving, response } = memoryBudgetsOf(256 * MIB, 20 * MIB);
  assert.equal(Math.min(queue, writes, log, receiving, response), 40 * MIB);
});
