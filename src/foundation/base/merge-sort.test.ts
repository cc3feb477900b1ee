import assert from "node:assert/strict";
import { test } from "node:test";
import { mergeSort } from "./merge-sort.ts";
import { Prng } from "./prng.ts";
import { WorkBudget } from "./slices.ts";

function sort(ranks: number[]) {
  const order = Int32Array.from(ranks.keys());
  let comparisons = 0;
  const isBefore = (a: number, b: number): boolean => {
    comparisons += 1;
    return ranks[a] < ranks[b];
  };
  const pauses = [...mergeSort(order, isBefore, new WorkBudget(4))].length;
  return { order: [...order], comparisons, pauses };
}

test("mergeSort: any length → the order of a stable sort, with a pause for every 64 steps", () => {
  const prng = new Prng(1);
  for (const length of [0, 1, 2, 3, 7, 64, 1_000, 1_025]) {
    const ranks = Array.from({ length }, () => prng.below(50));
    const { order, comparisons, pauses } = sort(ranks);
    assert.deepEqual(
      order,
      [...ranks.keys()].sort((a, b) => ranks[a] - ranks[b]),
    );
    assert.ok(pauses >= Math.floor(comparisons / 64), `${pauses} pauses for ${length} items`);
  }
});

test("mergeSort: sorted input → fewer comparisons than items", () => {
  assert.equal(sort(Array.from({ length: 1_000 }, (_, at) => at)).comparisons, 999);
});
