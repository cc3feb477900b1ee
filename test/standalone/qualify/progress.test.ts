import assert from "node:assert/strict";
import { test } from "node:test";
import { reasonNotToResume, rowOf, seedOf, verdictOf } from "./progress.ts";

test("qualification: resumes only on the same clean commit, Node.js, hours and seed", () => {
  const subject = { commit: "abc", node: "v24", hours: 8, seed: 7 };
  assert.equal(reasonNotToResume(subject, subject), undefined);
  for (const change of [{ commit: "abd" }, { node: "v26" }, { hours: 1 }, { seed: 8 }]) {
    const refusal = reasonNotToResume(subject, { ...subject, ...change });
    assert.match(refusal ?? "", new RegExp(`had ${Object.keys(change).join()} `));
  }
  const dirty = { ...subject, commit: "abc-dirty" };
  assert.match(reasonNotToResume(dirty, dirty) ?? "", /uncommitted/);
});

test("qualification: a resumed stage's row names its earlier attempts", () => {
  const failed = { result: "FAILED", minutes: 5, details: "" } as const;
  const passed = { result: "passed", minutes: 2, details: "a|b" } as const;
  assert.equal(rowOf("x", [failed, passed], false), "| x | passed (before: FAILED) | 7 | a\\|b |");
  assert.match(rowOf("x", [passed], true), /passed in an earlier run/);
  assert.match(rowOf("x", [], false), /not run/);
});

test("qualification: is clean only if all stages pass on a commit with its own seed", () => {
  const commit = "c7a289e5a1b2";
  const subject = { commit, node: "v24", hours: 1, seed: seedOf(commit) };
  assert.equal(verdictOf(subject, ["passed", "passed"]), "clean");
  assert.equal(verdictOf(subject, ["FAILED", undefined]), "FAILED");
  assert.equal(verdictOf(subject, ["passed", undefined]), "incomplete");
  assert.equal(verdictOf(subject, ["passed", "interrupted"]), "incomplete");
  assert.equal(verdictOf({ ...subject, hours: 0.5 }, ["passed"]), "incomplete");
  const next = { ...subject, commit: "ee65f2ab0000" };
  assert.equal(verdictOf(next, ["passed"]), "passed with a chosen seed");
  const dirty = { ...subject, commit: `${commit}-dirty` };
  assert.equal(verdictOf(dirty, ["passed"]), "passed with uncommitted changes");
});
