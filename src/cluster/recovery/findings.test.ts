import assert from "node:assert/strict";
import { test } from "node:test";
import { voter } from "../../../test/support/fixtures/fleet-reports.ts";
import { lineageOf } from "../../../test/support/fixtures/lineage.ts";
import { forkFindings, metForkFinding } from "./findings.ts";
import { verdictOn } from "./verdict.ts";

const A = voter("a", lineageOf("a:5 a:9"), { leader: "a" });
const B = voter("b", lineageOf("a:5 b:7"), { leader: undefined });

test("metForkFinding: the peer serves its facts → the supervisor's finding, which says who serves", () => {
  const finding = metForkFinding(A, [B], [A, B], undefined);
  assert.deepEqual([finding], forkFindings([A, B]));
  assert.match(finding.problem, /served only by a$/);
});

test("metForkFinding: the peer serves no facts → both sides are named, and nothing is said about who serves", () => {
  const { state, problem } = metForkFinding(A, [B], [A], undefined);
  assert.equal(state, "history-fork");
  assert.match(problem, /\ba\b.*\bb\b/);
  assert.doesNotMatch(problem, /served/);
});

test("a removed host has a write that the new leader has logged but not applied → no fork, unless that log is shorter", () => {
  const stored = { memberId: "b", peerUrls: B.peerUrls };
  const removed = { ...voter("b", lineageOf("a:9")), member: undefined, stored, isRemoved: true };
  const outcomes = [9, 8].map((lastIndex) => {
    const leader = voter("a", lineageOf("a:8"), {
      leader: "a",
      removed: ["b"],
      applied: 8,
      lastIndex,
    });
    const { reason } = verdictOn([removed, leader]);
    return [forkFindings([removed, leader]).length, reason.includes("holdfast disaster")];
  });
  assert.deepEqual(outcomes, [
    [0, false],
    [1, true],
  ]);
});
