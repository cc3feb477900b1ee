import assert from "node:assert/strict";
import { test } from "node:test";
import { hasLeader, learnerAhead, isTooEarlyToJoin } from "./join-incarnation.ts";

const members = [
  { id: 1n, name: "voter", isLearner: false },
  { id: 2n, name: "replica", isLearner: true },
];
const voter = (revision) => ({ id: 1n, members, data: { revision } });
const replica = (revision) => ({ id: 2n, members, data: { revision } });

test("learnerAhead: names a replica only if no running voter has its revision", () => {
  assert.equal(learnerAhead([voter(2), replica(22)]), "replica");
  assert.equal(learnerAhead([replica(22)]), "replica");
  assert.equal(learnerAhead([replica(22), voter(22)]), undefined);
  assert.equal(learnerAhead([replica(21), voter(22)]), undefined);
});

test("hasLeader: a learner or follower names a leader that is gone or has stepped down → no leader", () => {
  const rows = [1n, 2n, 3n, 4n].map((id) => ({ id, isLearner: id === 4n }));
  const says = (id, leader) => ({ id, leader, isLeader: id === leader, members: rows });
  assert.equal(hasLeader([says(4n, 3n), says(1n, 0n)]), false);
  assert.equal(hasLeader([says(2n, 1n), says(1n, 0n)]), false);
  assert.equal(hasLeader([says(2n, 0n), says(1n, 1n)]), true);
  assert.equal(hasLeader([says(2n, 0n), says(1n, 3n)]), true);
  assert.equal(hasLeader([says(4n, 3n)]), true);
});

test("isTooEarlyToJoin: a learner names a leader, and a restarted voter none → the start waits", () => {
  const rows = [1n, 2n, 3n, 4n].map((id) => ({ id, isLearner: id === 4n }));
  const says = (id, leader) => ({ id, leader, incarnation: "w", members: rows });
  assert.equal(isTooEarlyToJoin([says(4n, 1n), says(2n, 0n)], "w"), true);
  assert.equal(isTooEarlyToJoin([says(4n, 0n), says(2n, 0n)], "w"), false);
  assert.equal(isTooEarlyToJoin([says(1n, 1n), says(2n, 1n)], "w"), false);
});

test("isTooEarlyToJoin: no member of the wanted incarnation responds in time → the start asks again", () => {
  const reports = [{ id: 1n, leader: 1n, incarnation: "other", members }];
  assert.equal(isTooEarlyToJoin(reports, "w"), true);
  assert.equal(isTooEarlyToJoin(reports, undefined), false, "without --join-incarnation");
});
