import assert from "node:assert/strict";
import { test } from "node:test";
import { learnerAhead } from "./join-incarnation.ts";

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
