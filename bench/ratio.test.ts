import assert from "node:assert/strict";
import { test } from "node:test";
import { meanRatio, median, type Pair, pairedRatio, pairsByStolen } from "./ratio.ts";

test("ratio: median of odd, even and no values → the middle, the mean of the two, NaN", () => {
  assert.equal(median([9, 1, 5]), 5);
  assert.equal(median([10, 9, 1, 2]), 5.5);
  assert.ok(Number.isNaN(median([])));
});

test("ratio: a machine that slows down between rounds → the pairs' ratio stays", () => {
  assert.equal(pairedRatio([300, 150, 30], [100, 50, 10]), 3);
});

test("ratio: one round out of line → the median ignores it", () => {
  assert.equal(pairedRatio([300, 310, 9_000], [100, 100, 100]), 3.1);
});

test("ratio: a round that one side lacks, or a division by zero → left out", () => {
  assert.equal(pairedRatio([300, 700], [100]), 3);
  assert.equal(pairedRatio([300, 5], [100, 0]), 3);
  assert.ok(Number.isNaN(pairedRatio([], [1])));
});

test("ratio: mean of pairs → as much above as below cancels out, with how sure it is", () => {
  const { ratio, error } = meanRatio([200, 50, 100], [100, 100, 100]);
  assert.ok(Math.abs(ratio - 1) < 1e-9);
  assert.ok(Math.abs(error - 0.4) < 0.001);
  assert.equal(meanRatio([300, 30], [100, 10]).error < 1e-9, true);
});

test("ratio: rounds by what the host took → by both runs alike, and none is left out", () => {
  const calm: Pair = [{ stolen: 0.04 }, { stolen: 0 }];
  const ours: Pair = [{ stolen: 0.3 }, { stolen: 0 }];
  const theirs: Pair = [{ stolen: 0 }, { stolen: 0.3 }];
  const beyond: Pair = [{ stolen: 1.1 }, { stolen: 1 }];
  assert.deepEqual(pairsByStolen([ours, beyond, calm, theirs]), [
    { stolenMax: 0.02, members: [calm] },
    { stolenMax: 0.2, members: [ours, theirs] },
    { stolenMax: 1, members: [beyond] },
  ]);
});
