import assert from "node:assert/strict";
import { test } from "node:test";
import { chosenOver, lineageOf as of } from "../../../test/support/fixtures/lineage.ts";
import { permitToBegin, permitToGiveUp } from "./gate.ts";

test("permitToGiveUp: only for a side that holds the writes, has waived them, or cannot be compared", () => {
  const own = of("a:5");
  assert.equal(permitToGiveUp(own, of("a:5 b:9"))?.losesWrites, false);
  assert.equal(permitToGiveUp(own, undefined)?.losesWrites, false);
  assert.equal(permitToGiveUp(own, chosenOver(of("a:4"), own))?.losesWrites, true);
  assert.equal(permitToGiveUp(own, of("a:4 b:9")), undefined);
});

test("permitToGiveUp: an operator's consent does not extend to later writes", () => {
  assert.equal(permitToGiveUp(of("a:5"), of("a:4"), of("a:5"))?.losesWrites, true);
  assert.equal(permitToGiveUp(of("a:6"), of("a:4"), of("a:5")), undefined);
});

test("permitToBegin: every write in sight is held, or was shown", () => {
  const own = of("a:5");
  assert.deepEqual(permitToBegin(own, [of("a:4"), undefined])?.waived, []);
  assert.equal(permitToBegin(own, [of("a:6")]), undefined);
  assert.equal(permitToBegin(own, [of("a:7")], [of("a:6")]), undefined);
  assert.deepEqual(permitToBegin(own, [of("a:6")], [of("a:7")])?.waived, of("a:7").spans);
});
