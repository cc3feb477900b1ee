import assert from "node:assert/strict";
import { test } from "node:test";
import { StallChecker } from "./stall-checker.ts";

const TIMEOUT_TICKS = 70;
const FINE = { "cut off": false, "reads unconfirmed": false, "not applying": false };
const SILENT = { ...FINE, "cut off": true };

function pass(checker: StallChecker, ticks: number, waits = FINE): StallChecker {
  for (let tick = 0; tick < ticks; tick += 1) checker.tick(waits, 3);
  return checker;
}

function afterSilence(ticks: number): StallChecker {
  return pass(new StallChecker(TIMEOUT_TICKS), ticks, SILENT);
}

/** The heartbeats of silence that make a stall after the checker has recovered. */
function stallThresholdOf(checker: StallChecker): number {
  checker.recovered();
  while (checker.stall === undefined) pass(checker, 1, SILENT);
  return checker.stalledTicks;
}

test("StallChecker: a stall begins when the stall threshold is reached, and lasts until a read completes", () => {
  assert.equal(afterSilence(2).stall, undefined);
  const checker = pass(afterSilence(3), 10);
  assert.deepEqual([checker.stall, checker.stalledTicks], ["cut off", 13]);
  checker.recovered();
  assert.equal(checker.stall, undefined);
});

test("StallChecker: a slow result raises the stall threshold, until results have been fast for a while", () => {
  assert.equal(stallThresholdOf(pass(afterSilence(10), 100)), 15);
  assert.equal(stallThresholdOf(pass(afterSilence(10), 150)), 3);
});

test("StallChecker: an outage or an election leaves the stall threshold as it was", () => {
  assert.equal(stallThresholdOf(afterSilence(TIMEOUT_TICKS)), 3);
  const checker = afterSilence(15);
  checker.leaderElected();
  assert.equal(stallThresholdOf(checker), 3);
});
