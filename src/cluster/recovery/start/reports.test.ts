import assert from "node:assert/strict";
import { test } from "node:test";
import { successorId } from "#alarm";
import { joinAs } from "./reports.ts";

function replacedBy(id: bigint, replacing: bigint[]) {
  const row = { id, name: "", peerUrls: [], clientUrls: [], isLearner: true };
  return joinAs({ clusterId: 1n, members: [row], replacing }, row).replaces;
}

test("joinAs: a learner that the leader added for a lost member → it continues that replacement", () => {
  assert.equal(replacedBy(successorId(7n, 0xabcn), [5n, 7n]), 7n);
});

test("joinAs: a learner that an operator added during a replacement → it is no replacement", () => {
  assert.equal(replacedBy(0xabcn, [7n]), undefined);
});
