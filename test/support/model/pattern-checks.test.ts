import assert from "node:assert/strict";
import { test } from "node:test";
import { counterProblems, tokenProblems, type Told, updateProblems } from "./pattern-checks.ts";

test("updateProblems: an update that is lost, doubled or applied after a failure → found", () => {
  const counts = (told: Told) =>
    [[], ["a"], ["a", "a"]].map((log) => updateProblems(new Map([["a", told]]), log).length);
  assert.deepEqual(counts("applied"), [1, 0, 1]);
  assert.deepEqual(counts("failed"), [0, 1, 1]);
  assert.deepEqual(counts("unknown"), [0, 0, 1]);
});

test("counterProblems: a repeated sum, or a total that the calls do not explain → found", () => {
  assert.deepEqual(
    [1, 2, 3, 4].map((final) => counterProblems([1, 2], 1, final).length),
    [1, 0, 0, 1],
  );
  assert.equal(counterProblems([1, 1], 0, 2).length, 1);
});

test("tokenProblems: a later holder of the same lock with no greater token → found", () => {
  const hold = (name: string, fromMs: number, token: number) => {
    return { name, client: "c", fromMs, untilMs: fromMs, token };
  };
  assert.deepEqual(tokenProblems([hold("a", 2, 6), hold("a", 1, 5), hold("b", 3, 1)]), []);
  assert.equal(tokenProblems([hold("a", 1, 5), hold("a", 2, 5)]).length, 1);
});
