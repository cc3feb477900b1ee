import assert from "node:assert/strict";
import { test } from "node:test";
import { verdictOf } from "./differences.ts";

test("verdictOf: says which side created, changed or deleted a key after the timelines parted", () => {
  const pair = (createRevision: number, modRevision: number) => ({ createRevision, modRevision });
  const [kept, changed, created] = [pair(2, 5), pair(2, 11), pair(11, 11)];
  const cases = [
    [changed, kept, "lost"],
    [created, undefined, "lost"],
    [undefined, kept, "lost"],
    [kept, changed, "later"],
    [undefined, created, "later"],
    [kept, undefined, "later"],
    [changed, changed, "both"],
    [changed, undefined, "both"],
    [undefined, changed, "both"],
  ];
  for (const [old, now, wanted] of cases) {
    assert.equal(verdictOf({ key: "k", old, now }, 10), wanted, JSON.stringify([old, now]));
  }
});
