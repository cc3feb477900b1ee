/** Replays every saved failing run, so that fixed bugs stay fixed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { regressions } from "./cases.ts";
import { simulateInWorker } from "./sim-worker.ts";

for (const [name, { plan, story }] of regressions()) {
  test(`sim: ${name} (${story}) → the run is clean`, async () => {
    const { failure } = await simulateInWorker({ seed: plan.seed, plan });
    assert.equal(failure?.message, undefined);
  });
}
