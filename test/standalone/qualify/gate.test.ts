import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { STAGES, verdictOf } from "./gate.ts";

test("gate: only a run of every stage on one commit is clean", () => {
  const passed = ["passed", "passed"] as const;
  assert.equal(verdictOf(["a", "a", "a"], passed), "clean");
  assert.equal(verdictOf(["a", "a"], ["passed", undefined]), "incomplete");
  assert.equal(verdictOf(["a", "a"], ["FAILED", undefined]), "FAILED");
  for (const commits of [
    ["a-dirty", "a-dirty", "a-dirty"],
    ["a", "a-dirty", "a"],
    ["a", "a", "b"],
  ]) {
    assert.equal(verdictOf(commits, passed), "passed, but not on one commit");
  }
});

test("gate: each stage has a name of its own, and a program that exists", () => {
  assert.equal(new Set(STAGES.map(({ name }) => name)).size, STAGES.length);
  for (const { command } of STAGES) assert.ok(existsSync(command.split(" ")[0]!), command);
});
