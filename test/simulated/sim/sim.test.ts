/**
 * A few seeds for every change. SIM_SEEDS sets how many, SIM_FIRST the first, and SIM_MS how long
 * faults are injected in each. `npm run sim` does the same with more output.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { IS_LONG, randomRuns } from "../../support/harness/long-suite.ts";
import { simulateInWorker } from "./sim-worker.ts";
import { oneLine } from "./report.ts";

const SEEDS = Number(process.env["SIM_SEEDS"] ?? (IS_LONG ? 24 : 2));
const FIRST = Number(process.env["SIM_FIRST"] ?? process.env["SEED"] ?? 1);
const RUN_MS = Number(process.env["SIM_MS"] ?? 15_000);

for (let seed = FIRST; seed < FIRST + SEEDS; seed += 1) {
  test(`sim: faults and clients from seed ${seed} → nothing is lost, and all members agree`, async (t) => {
    const outcome = await simulateInWorker({ seed, simulatedMs: RUN_MS });
    t.diagnostic(oneLine(outcome));
    const { plan } = outcome;
    const again = `npm run sim -- --seed ${seed} --runs 1 --minutes ${RUN_MS / 60_000}`;
    assert.equal(outcome.failure?.message, undefined, `${plan.members} members; ${again}`);
    assert.ok(outcome.figures.answered > 0, "clients got something done");
  });
}

for (let seed = FIRST; seed < FIRST + randomRuns(1, 125); seed += 1) {
  test(`sim: replicas and faults from seed ${seed} → nothing is lost, and the replicas stay`, async () => {
    const options = { seed, simulatedMs: RUN_MS, hasReplicas: true };
    const { failure, figures } = await simulateInWorker(options);
    const again = `npm run sim -- --replicas --seed ${seed} --runs 1 --minutes ${RUN_MS / 60_000}`;
    assert.equal(failure?.message, undefined, again);
    assert.ok(figures.answered > 0, "clients got something done");
  });
}

test("sim: with quotas → writes are refused, and the checkers stay clean", async () => {
  const options = { seed: 1, members: 3, simulatedMs: 8_000, hasQuotas: true, hasLocks: false };
  const { failure, figures } = await simulateInWorker(options);
  assert.equal(failure?.message, undefined);
  assert.ok(figures.overQuota > 0);
});

test("sim: the same seed twice → an identical trace", async () => {
  for (const members of [1, 3, 5]) {
    const options = { seed: FIRST, members, simulatedMs: 5_000 };
    const first = await simulateInWorker(options);
    const second = await simulateInWorker(options);
    assert.equal(second.digest, first.digest);
    assert.deepEqual(second.figures.observations, first.figures.observations);
    const other = await simulateInWorker({ ...options, seed: FIRST + 1_000_000 });
    assert.notEqual(other.digest, first.digest);
  }
});
