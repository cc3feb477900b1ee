import assert from "node:assert/strict";
import { test } from "node:test";
import { type Hold, lockProblems } from "./lock-checks.ts";

function hold(client: string, fromMs: number, untilMs: number, name = "job"): Hold {
  return { name, client, fromMs, untilMs };
}

test("lock checks: holders in turn, or of different locks → accepted", () => {
  const holds = [hold("b", 5, 9), hold("a", 0, 5), hold("c", 2, 7, "other")];
  assert.deepEqual(lockProblems(holds), []);
});

test("lock checks: two clients are granted a lock while a third still holds it → both grants are reported", () => {
  const problems = lockProblems([hold("a", 0, 10), hold("b", 2, 3), hold("c", 4, 5)]);
  assert.deepEqual(
    problems.map(({ text }) => text),
    [
      'b was granted "job" at 2 ms, while a held it from 0 to 10 ms',
      'c was granted "job" at 4 ms, while a held it from 0 to 10 ms',
    ],
  );
});
