import assert from "node:assert/strict";
import { test } from "node:test";
import { FLAWLESS, type Outcome, problemsOf, type Requests, verdictOf } from "./verdict.ts";

const subjects = (holdfast: Partial<Outcome>, etcd: Partial<Outcome>): string[] =>
  Object.keys(problemsOf({ ...FLAWLESS, ...holdfast }, { ...FLAWLESS, ...etcd }));
const failing = (count: number): Requests => ({
  sent: 300,
  failures: { a: count - 1, b: 1 },
  medianMs: 0,
});

test("problemsOf: a loss → a problem only if etcd kept the same thing", () => {
  const etcd = { lost: { lease: "gone", lock: "gone" } };
  assert.deepEqual(subjects({ lost: { lease: "expired", waiter: "compacted" } }, etcd), ["waiter"]);
  assert.deepEqual(subjects({}, etcd), []);
});

const LIMITS: readonly [string, (figure: number) => Partial<Outcome>, number][] = [
  ["failed requests", (count) => ({ during: failing(count) }), 135],
  ["failed requests afterwards", (count) => ({ after: failing(count) }), 127],
  ["median afterwards in ms", (medianMs) => ({ after: { ...FLAWLESS.after, medianMs } }), 175],
  ["watch gap in ms", (watchGapMs) => ({ watchGapMs }), 3_125],
];
for (const [subject, outcome, limit] of LIMITS) {
  test(`problemsOf: ${subject}, 100 on etcd → a problem above ${limit}`, () => {
    assert.deepEqual(subjects(outcome(limit), outcome(100)), []);
    assert.deepEqual(subjects(outcome(limit + 1), outcome(100)), [subject]);
  });
}

test("verdictOf: a clean first attempt passes; otherwise two of three decide", () => {
  const bad = { lease: "lost" };
  assert.equal(verdictOf([{}]), "passed");
  assert.equal(verdictOf([bad]), "repeat");
  assert.equal(verdictOf([bad, bad]), "failed");
  assert.equal(verdictOf([bad, {}]), "repeat");
  assert.equal(verdictOf([bad, {}, {}]), "passed");
  assert.equal(verdictOf([bad, {}, { lock: "lost" }]), "failed");
});
