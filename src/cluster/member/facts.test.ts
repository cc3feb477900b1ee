import assert from "node:assert/strict";
import { test } from "node:test";
import { NONE } from "#raft";
import { liveLeaderOf } from "./facts.ts";

test("liveLeaderOf: a learner is cut off for longer than an election → it has no leader", () => {
  const learner = { leader: 1n, isLearner: true, serving: { state: "cut off", age: 2 } } as const;
  assert.equal(liveLeaderOf(learner), NONE);
  assert.equal(liveLeaderOf({ ...learner, serving: { state: "cut off", age: 1 } }), 1n);
  assert.equal(liveLeaderOf({ ...learner, serving: { state: "not applying", age: 2 } }), 1n);
  assert.equal(liveLeaderOf({ ...learner, isLearner: false }), 1n);
});
