import assert from "node:assert/strict";
import { test } from "node:test";
import { meanRatio, median, type Pair, pairedRatio, pairsByStolen } from "./ratio.ts";

test("median: the middle value, the mean of the two middle values, or NaN if there are none", () => {
  assert.equal(median([9, 1, 5]), 5);
  assert.equal(median([10, 9, 1, 2]), 5.5);
  assert.ok(Number.isNaN(median([])));
});

test("pairedRatio: is unaffected by a machine that slows down between rounds", () => {
  assert.equal(pairedRatio([300, 150, 30], [100, 50, 10]), 3);
});

test("pairedRatio: ignores one outlier round", () => {
  assert.equal(pairedRatio([300, 310, 9_000], [100, 100, 100]), 3.1);
});

test("pairedRatio: skips rounds that one side lacks or that would divide by zero", () => {
  assert.equal(pairedRatio([300, 700], [100]), 3);
  assert.equal(pairedRatio([300, 5], [100, 0]), 3);
  assert.ok(Number.isNaN(pairedRatio([], [1])));
});

test("meanRatio: reciprocal ratios cancel out, and the standard error is reported", () => {
  const { ratio, error } = meanRatio([200, 50, 100], [100, 100, 100]);
  assert.ok(Math.abs(ratio - 1) < 1e-9);
  assert.ok(Math.abs(error - 0.4) < 0.001);
  assert.equal(meanRatio([300, 30], [100, 10]).error < 1e-9, true);
});

test("pairsByStolen: groups pairs of benchmark runs by their CPU steal time, and drops no pair", () => {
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
