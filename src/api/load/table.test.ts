import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { LoadTable } from "./table.ts";

test("LoadTable: far more names than rows → bounded, exact in total, and the heavy names stay", () => {
  const table = new LoadTable();
  const random = new Prng(7);
  let lateCount = 0;
  for (let count = 0; count < 30_000; count += 1) {
    const light = table.rowOf(`light-${count}`);
    light.requests += 1;
    light.bytesOut += 100;
    if (count === 10) table.rowOf("one large response").bytesOut += 1_000_000;
    if (count < 20_000 || random.below(10) > 0) continue;
    table.rowOf("late").requests += 1;
    lateCount += 1;
  }
  assert.ok([...table.rows].length <= 4_096);
  table.fold(10);
  assert.equal([...table.rows].length, 10);
  assert.equal(table.total().requests, 30_000 + lateCount);
  assert.equal(table.total().bytesOut, 4_000_000);
  assert.equal(table.rowOf("one large response").bytesOut, 1_000_000);
  assert.ok(table.rowOf("late").requests > 0.99 * lateCount);
});
