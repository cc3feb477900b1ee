import assert from "node:assert/strict";
import { test } from "node:test";
import { zoneTolerance } from "./zone-tolerance.ts";

/** Each word is a voter's zone, or "?" for none. A "-" marks a voter that is down. */
function toleranceOf(layout: string): string {
  const voters = layout.split(" ").map((word, at) => {
    return { name: `m${at}`, zone: word.replace(/[-?]/g, ""), isAvailable: !word.endsWith("-") };
  });
  return zoneTolerance(voters)
    .map(({ zone, survivesLoss }) => `${zone}:${survivesLoss ? "yes" : "no"}`)
    .join(" ");
}

test("zoneTolerance: a zone may be lost if the available voters of the others are a quorum", () => {
  for (const [layout, expected] of [
    ["c b a", "a:yes b:yes c:yes"],
    ["a a b", "a:no b:yes"],
    ["a a b b", "a:no b:no"],
    ["a a b b c", "a:yes b:yes c:yes"],
    ["a a- b b c", "a:yes b:no c:yes"],
    ["a- b c", "a:yes b:no c:no"],
    ["a a a", "a:no"],
    ["a b ?", ""],
    ["a b ?-", "a:no b:no"],
    ["? ? ?", ""],
  ] as const) {
    assert.equal(toleranceOf(layout), expected, layout);
  }
});
