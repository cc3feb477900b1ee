/** Replays every saved failing run, so that fixed bugs stay fixed. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { regressions } from "./cases.ts";
import { SimWorker } from "./sim-worker.ts";

const worker = new SimWorker();
after(() => worker.close());

for (const [name, { plan, story }] of regressions()) {
  test(`sim: ${name} (${story}) → the run is clean`, async () => {
    const { failure } = await worker.run({ seed: plan.seed, plan });
    assert.equal(failure?.message, undefined);
  });
}
