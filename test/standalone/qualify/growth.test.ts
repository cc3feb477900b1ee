import assert from "node:assert/strict";
import { test } from "node:test";
import { growthOf } from "./growth.ts";

const series = (at: (index: number) => number) =>
  Array.from({ length: 300 }, (_, index) => at(index));

test("growthOf: a warm-up, a sawtooth and single peaks are not growth", () => {
  assert.ok(
    !growthOf(
      series((i) => Math.min(i, 90)),
      0,
    ).isGrowing,
  );
  assert.ok(
    !growthOf(
      series((i) => 100 + 5 * (i % 20)),
      0,
    ).isGrowing,
  );
  assert.ok(
    !growthOf(
      series((i) => (i > 280 ? 900 : 100)),
      0,
    ).isGrowing,
  );
});

test("growthOf: a leak under a sawtooth is growth, unless it stays within the slack", () => {
  const leak = series((i) => 100 + (i % 20) + i / 4);
  assert.ok(growthOf(leak, 5).isGrowing);
  assert.ok(!growthOf(leak, 50).isGrowing);
});

test("growthOf: a tolerance of 1 allows exactly the slack, from any level", () => {
  for (const level of [9, 12, 40]) {
    assert.ok(!growthOf([level, level, level + 2], 2, 1).isGrowing);
    assert.ok(growthOf([level, level, level + 3], 2, 1).isGrowing);
  }
});

test("growthOf: too few samples are an error, not a pass", () => {
  assert.throws(() => growthOf([1, 2], 0), /too few/);
});
