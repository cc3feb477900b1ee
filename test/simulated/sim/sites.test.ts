/** Random faults on clusters at three sites, among them the loss of a whole site. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { randomRuns, SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { numberFromEnv } from "../../support/harness/process.ts";
import { oneLine } from "./report.ts";
import { simulateInWorker } from "./sim-worker.ts";

const FIRST = numberFromEnv("SEED", 1);
const SEEDS = randomRuns(1, 50);

for (let seed = FIRST; seed < FIRST + SEEDS; seed += 1) {
  test(`sim: three sites and faults from seed ${seed} → nothing is lost, and no healthy member is quarantined`, {
    skip: SKIP_UNLESS_LONG,
  }, async (t) => {
    const outcome = await simulateInWorker({ seed, hasSites: true });
    t.diagnostic(oneLine(outcome));
    const again = `npm run sim -- --sites --seed ${seed} --runs 1`;
    assert.equal(outcome.failure?.message, undefined, again);
    assert.ok(outcome.figures.answered > 0, "clients got something done");
  });
}
