import assert from "node:assert/strict";
import { test } from "node:test";
import { Deque } from "./deque.ts";
import { Prng } from "./prng.ts";

test("Deque: random operations → the same results as an array", () => {
  const prng = new Prng(1);
  const deque = new Deque<number>();
  let model: number[] = [];
  const isKept = (item: number): boolean => item % 3 > 0;
  for (let step = 0; step < 20_000; step += 1) {
    const action = prng.below(1_000);
    if (action < 500) {
      deque.push(step);
      model.push(step);
    } else if (action < 950) {
      assert.equal(deque.shift(), model.shift());
    } else if (action < 999) {
      assert.equal(deque.pop(), model.pop());
    } else {
      deque.retain(isKept);
      model = model.filter(isKept);
    }
    assert.equal(deque.first, model[0]);
  }
});
