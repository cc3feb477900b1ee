import assert from "node:assert/strict";
import { test } from "node:test";
import { NONE } from "#raft";
import { liveLeaderOf } from "./facts.ts";

test("liveLeaderOf: a learner is cut off for longer than an election → it has no leader", () => {
  const serving = { state: "catching up", age: 2 };
  const learner = { leader: 1n, isLearner: true, serving, fleet: { isCutOff: () => true } };
  assert.equal(liveLeaderOf(learner), NONE);
  assert.equal(liveLeaderOf({ ...learner, serving: { ...serving, age: 1 } }), 1n);
  assert.equal(liveLeaderOf({ ...learner, fleet: { isCutOff: () => false } }), 1n);
  assert.equal(liveLeaderOf({ ...learner, isLearner: false }), 1n);
});
