import assert from "node:assert/strict";
import { test } from "node:test";
import type { StateDigest } from "#wire";
import { type PeerAgreement, verdictOf } from "./verdict.ts";

const RIGHT = { index: 64, a: 1, b: 1 };
const WRONG = { index: 64, a: 2, b: 2 };
const OTHER = { index: 64, a: 3, b: 3 };

function member(
  id: number,
  agrees: boolean | undefined,
  reports: readonly StateDigest[] = [],
  isVoter = true,
): PeerAgreement {
  return { id: BigInt(id), isVoter, agrees, reports };
}

test("verdictOf: returns 'alike' if no member's digest differs, even if some members have not responded", () => {
  assert.deepEqual(verdictOf([], true), { kind: "alike" });
  assert.deepEqual(verdictOf([member(2, true), member(3, undefined)], true), { kind: "alike" });
});

test("verdictOf: if a majority agrees with the leader, the others are wrong, including learners", () => {
  const three = [member(2, true, [RIGHT]), member(3, false, [WRONG])];
  assert.deepEqual(verdictOf(three, true), { kind: "others", wrong: [3n] });
  const five = [member(2, true), member(3, false), member(4, false), member(5, true)];
  assert.deepEqual(verdictOf(five, true), { kind: "others", wrong: [3n, 4n] });
  const learner = [member(2, true), member(3, true), member(4, false, [], false)];
  assert.deepEqual(verdictOf(learner, true), { kind: "others", wrong: [4n] });
  const alone = [member(2, false, [WRONG], false)];
  assert.deepEqual(verdictOf(alone, true), { kind: "others", wrong: [2n] });
});

test("verdictOf: if a majority agrees on another digest, the leader is wrong", () => {
  const three = [member(2, false, [RIGHT]), member(3, false, [OTHER, RIGHT])];
  assert.deepEqual(verdictOf(three, true), { kind: "self", right: [2n, 3n] });
});

test("verdictOf: undecided while members have not responded or have no reported index in common", () => {
  const apart = [member(2, false, [RIGHT]), member(3, false, [{ ...RIGHT, index: 128 }])];
  assert.deepEqual(verdictOf(apart, true), { kind: "undecided" });
  const missing = [member(2, false, [RIGHT]), member(3, undefined)];
  assert.deepEqual(verdictOf(missing, true), { kind: "undecided" });
});

test("verdictOf: split if no digest has a strict majority, with two, three or four voters", () => {
  assert.deepEqual(verdictOf([member(2, false, [WRONG])], true), { kind: "split" });
  const three = [member(2, false, [WRONG]), member(3, false, [OTHER])];
  assert.deepEqual(verdictOf(three, true), { kind: "split" });
  const four = [member(2, true), member(3, false, [WRONG]), member(4, false, [WRONG])];
  assert.deepEqual(verdictOf(four, true), { kind: "split" });
});
