/** The client library in the simulator. `npm run sim -- --patterns` gives more output. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { randomRuns } from "../../support/harness/long-suite.ts";
import { simulateInWorker } from "./sim-worker.ts";

const RUN_MS = 15_000;

for (let seed = 1; seed <= randomRuns(3, 300); seed += 1) {
  test(`sim: the client's patterns under the faults of seed ${seed} → they keep their promises`, async () => {
    const { failure, figures } = await simulateInWorker({
      seed,
      simulatedMs: RUN_MS,
      hasPatterns: true,
    });
    const again = `npm run sim -- --patterns --seed ${seed} --runs 1 --minutes ${RUN_MS / 60_000}`;
    assert.equal(failure?.message, undefined, again);
    assert.ok(figures.answered > 0, "clients got something done");
  });
}

test("sim: the client's patterns with the same seed twice → an identical trace", async () => {
  const options = { seed: 1, members: 3, simulatedMs: 5_000, hasPatterns: true };
  assert.equal((await simulateInWorker(options)).digest, (await simulateInWorker(options)).digest);
});
