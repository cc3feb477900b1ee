import assert from "node:assert/strict";
import { test } from "node:test";
import { chosenOver, lineageOf as of } from "../../../test/support/fixtures/lineage.ts";
import { permitToBegin, permitToDiscard, permitWithoutData } from "./gate.ts";

test("permitToDiscard: only for a side that holds the writes, or has discarded them", () => {
  const own = of("a:5");
  assert.equal(permitToDiscard(own, of("a:5 b:9"), "refuse")?.losesWrites, false);
  assert.equal(permitToDiscard(own, chosenOver(of("a:4"), own), "refuse")?.losesWrites, true);
  assert.equal(permitToDiscard(own, of("a:4 b:9"), "allow"), undefined);
});

test("permitToDiscard: the sides cannot be compared → as the caller says", () => {
  assert.equal(permitToDiscard(of("a:5"), undefined, "allow")?.losesWrites, false);
  assert.equal(permitToDiscard(of("a:5"), undefined, "refuse"), undefined);
});

test("permitToDiscard: an operator's consent does not extend to later writes", () => {
  const kept = chosenOver(of("a:4"), of("a:5"));
  assert.equal(permitToDiscard(of("a:5"), kept, "allow")?.losesWrites, true);
  assert.equal(permitToDiscard(of("a:6"), kept, "allow"), undefined);
});

test("permit: used for other data than was compared → an assertion fails", () => {
  const permit = permitToDiscard(of("a:5"), of("a:6"), "refuse")!;
  permit.assertCovers(of("a:6"));
  assert.throws(() => permit.assertCovers(of("a:7")), /a permit covers/);
  assert.throws(() => permitWithoutData().assertCovers(of("a:1")), /a permit covers/);
});

test("permitToBegin: every write in sight is held, or was shown", () => {
  const own = of("a:5");
  assert.deepEqual(permitToBegin(own, [of("a:4"), undefined])?.waived, []);
  assert.equal(permitToBegin(own, [of("a:6")]), undefined);
  assert.equal(permitToBegin(own, [of("a:7")], [of("a:6")]), undefined);
  assert.deepEqual(permitToBegin(own, [of("a:6")], [of("a:7")])?.waived, of("a:7").spans);
});
