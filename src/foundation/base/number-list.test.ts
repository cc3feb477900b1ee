import assert from "node:assert/strict";
import { test } from "node:test";
import { NumberList } from "./number-list.ts";
import { Prng } from "./prng.ts";

test("NumberList: pushes and pops across chunks agree with an array", () => {
  const prng = new Prng(1);
  const list = new NumberList();
  const model: number[] = [];
  for (let round = 0; round < 40; round += 1) {
    for (let left = prng.below(15_000); left > 0; left -= 1) {
      const value = 2 ** 40 + prng.below(1_000_000);
      list.push(value);
      model.push(value);
    }
    for (let left = prng.below(15_000); left > 0; left -= 1) assert.equal(list.pop(), model.pop());
    assert.equal(list.length, model.length);
    assert.ok(model.every((value, at) => list.at(at) === value));
  }
  list.clear();
  assert.equal(list.pop(), undefined);
});
