import assert from "node:assert/strict";
import { test } from "node:test";
import { stopped, successor, voter } from "../../../test/support/fixtures/fleet-reports.ts";
import { chosenOver, lineageOf } from "../../../test/support/fixtures/lineage.ts";
import { areInStep, areRelated, hasOwnWrites, withoutForks } from "./forks.ts";

const [EARLY, LATE, FORKED] = [lineageOf("a:5"), lineageOf("a:9"), lineageOf("a:5 b:7")];
const LED = { leader: "a" };
const LEADER = voter("a", EARLY, LED);

test("withoutForks: drops a fork, and keeps a host that lags and a successor", () => {
  const kept = [voter("b", EARLY), successor("d", chosenOver(EARLY))];
  assert.deepEqual(withoutForks(voter("a", LATE), [voter("c", FORKED), ...kept]), kept);
});

test("areInStep: holds for a follower, but not for its copy or in another term", () => {
  assert.ok(areInStep(LEADER, voter("b", EARLY, LED)));
  assert.ok(!areInStep(LEADER, voter("x", EARLY, { ...LED, id: "b" })));
  assert.ok(!areInStep(LEADER, voter("b", EARLY, { ...LED, term: 2 })));
});

test("areRelated: holds across a recovery and a restore in place, but not for a stranger", () => {
  const cluster = { id: "e", incarnation: "3" };
  assert.ok(areRelated(LEADER, successor("x", chosenOver(EARLY))));
  assert.ok(areRelated(LEADER, { ...voter("b", chosenOver(EARLY)), cluster }));
  assert.ok(!areRelated(LEADER, { ...voter("b", lineageOf("f:3")), cluster }));
});

test("areRelated: a replaced host meets a restore of the cluster that it waits for → holds", () => {
  const held = stopped(voter("x", LATE), { replacedBy: { id: "d" } });
  assert.ok(areRelated(held, { ...voter("b", chosenOver(EARLY)), cluster: { id: "e" } }));
});

test("hasOwnWrites: holds only for writes that Raft will never bring", () => {
  assert.ok(!hasOwnWrites(voter("b", LATE, LED), LEADER), "a follower may apply first");
  assert.ok(hasOwnWrites(stopped(voter("b", LATE)), LEADER));
  assert.ok(hasOwnWrites(voter("b", LATE), voter("a", FORKED, LED)));
  assert.ok(hasOwnWrites(voter("x", LATE, { id: "a" }), LEADER), "a copy of the leader");
  assert.ok(!hasOwnWrites(voter("b", LATE), voter("a", chosenOver(FORKED, LATE), LED)));
});
