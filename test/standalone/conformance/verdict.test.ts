import assert from "node:assert/strict";
import { test } from "node:test";
import { verdictOf } from "./verdict.ts";

const DEMANDS = { passedMin: 2, startsMin: 2, maySkip: /Optional/ };
const LOG = `--- PASS: TestA (1.00s)
    --- PASS: TestA/one (0.50s)
    --- PASS: TestA/two (0.50s)
--- SKIP: TestOptional (0.00s)
`;
const problemsOf = (changes: object) =>
  verdictOf({ code: 0, log: LOG, starts: 2, ...changes }, DEMANDS).problems;

test("conformance verdict: enough tests pass on Holdfast → no problem", () => {
  assert.deepEqual(verdictOf({ code: 0, log: LOG, starts: 2 }, DEMANDS), {
    summary: "2 passed, 0 failed, 1 skipped, on 2 Holdfast processes",
    problems: [],
  });
});

test("conformance verdict: Go reports success, but no test ran or none reached Holdfast → a problem", () => {
  assert.deepEqual(problemsOf({ log: "ok [no tests to run]" }), ["0 tests passed, but 2 must"]);
  assert.deepEqual(problemsOf({ starts: 0 }), ["0 members were started, but 2 must be"]);
  assert.deepEqual(problemsOf({ log: LOG.replace("PASS: TestA/two", "SKIP: TestA/two") }), [
    "TestA/two was skipped",
    "1 tests passed, but 2 must",
  ]);
});

test("conformance verdict: a test fails, or Go ends early → a problem", () => {
  assert.deepEqual(problemsOf({ log: `${LOG}--- FAIL: TestB (0.00s)\n` }), ["TestB failed"]);
  assert.deepEqual(problemsOf({ code: 2 }), ["go test ended with exit code 2"]);
});
