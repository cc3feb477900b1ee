import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { KeySet } from "./key-set.ts";

test("KeySet: random adds and deletes across many parts → the size of a Set", () => {
  const [keys, model, prng] = [new KeySet(4), new Set<string>(), new Prng(1)];
  for (let step = 0; step < 2_000; step += 1) {
    const key = `k${prng.below(40)}`;
    const change = prng.below(3) === 0 ? "delete" : "add";
    keys[change](key);
    model[change](key);
    assert.equal(keys.size, model.size);
  }
});
