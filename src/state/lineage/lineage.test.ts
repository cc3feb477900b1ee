import assert from "node:assert/strict";
import { test } from "node:test";
import { chosenOver, lineageOf } from "../../../test/support/fixtures/lineage.ts";
import { areForked, coverageOfBackup } from "./compare.ts";
import { abridged, withDecision } from "./lineage.ts";

test("abridged: a span that was held in part and discarded in part is dropped → a member that lags is no fork", () => {
  const kept = abridged(chosenOver(lineageOf("a:5 b:9 c:12"), lineageOf("a:7")), 2);
  for (const behind of ["a:4", "a:5 b:8"]) assert.equal(areForked(kept, lineageOf(behind)), false);
});

test("withDecision: the restore of a single member → it still has an unnamed past", () => {
  const restored = withDecision(lineageOf("b:90", 80), { seed: "restore", index: 1, waived: [] });
  assert.equal(coverageOfBackup(restored, lineageOf("a:50")), "unknown");
});
