/** The simulator's part of `npm test`: short runs of each cluster size. sim.test.ts has more. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { simulateInWorker } from "./sim-worker.ts";

const RUN_MS = 12_000;
const RUNS = [
  { seed: 101, members: 1 },
  { seed: 102, members: 3 },
  { seed: 103, members: 3 },
  { seed: 104, members: 3 },
  { seed: 105, members: 5 },
];

for (const { seed, members } of RUNS) {
  test(`sim: a cluster of ${members} under the faults of seed ${seed} → nothing is lost, and all members agree`, async () => {
    const { failure, figures } = await simulateInWorker({ seed, members, simulatedMs: RUN_MS });
    const again = `npm run sim -- --seed ${seed} --runs 1 --members ${members} --minutes ${RUN_MS / 60_000}`;
    assert.equal(failure?.message, undefined, again);
    assert.ok(figures.answered > 0, "clients got something done");
  });
}
