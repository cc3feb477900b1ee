/**
 * Shows that each fault kind has an effect: a run with only that kind differs from the same run
 * without faults, in one of the counters that FAULT_EFFECTS lists for the kind.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { simulateInWorker } from "./sim-worker.ts";
import { FAULT_EFFECTS, type FaultKind, kindsFor, SITE_KINDS } from "./faults/kinds.ts";
import type { Outcome } from "./outcome.ts";
import { makePlan, type Plan } from "./plan.ts";

const SIMULATED_MS = 10_000;
/** Some kinds need luck: a crash between a write and its sync, a message that overtakes another. */
const SEEDS_MAX = 6;
/** Clock drift as on a virtual machine that is starved and then runs fast to catch up. */
const DRIFT = 15;

/** By plan. Most kinds share theirs, and a plan always has the same outcome. */
const faultless = new Map<string, Outcome>();

async function runWithoutFaults(planned: Plan): Promise<Outcome> {
  const plan = { ...planned, faults: [] };
  const key = JSON.stringify(plan);
  const outcome = faultless.get(key) ?? (await simulateInWorker({ seed: plan.seed, plan }));
  faultless.set(key, outcome);
  return outcome;
}

/** The kind's counters that were higher with the fault than without it, for one seed. */
async function effectsOf(kind: FaultKind, seed: number): Promise<string[]> {
  const planned = makePlan({ seed, members: 3, simulatedMs: SIMULATED_MS, faults: [kind] });
  // A corrupt record is only detected when it is read.
  const profile = kind === "storeCorruption" ? "mixed" : "put";
  // Steady writes reset a follower's election timer, however fast its clock runs.
  const restMaxMs = kind === "clockDrift" ? 1_000 : 60;
  const traffic = { ...planned.traffic, profile, restMaxMs, timeoutMs: 1_000 };
  const plan = { ...planned, drift: DRIFT, traffic };
  const withFault = await simulateInWorker({ seed, plan });
  assert.equal(withFault.failure?.message, undefined);
  const without = await runWithoutFaults(plan);
  assert.equal(without.failure?.message, undefined);
  const more = withFault.figures.observations;
  const less = without.figures.observations;
  return FAULT_EFFECTS[kind].filter((name) => more[name] > less[name]);
}

for (const kind of [...kindsFor(3), ...SITE_KINDS]) {
  test(`sim: the ${kind} fault → has an observable effect`, async () => {
    for (let seed = 1; seed <= SEEDS_MAX; seed += 1) {
      if ((await effectsOf(kind, seed)).length > 0) return;
    }
    assert.fail(`no effect in ${SEEDS_MAX} seeds: wanted more ${FAULT_EFFECTS[kind].join(", ")}`);
  });
}
