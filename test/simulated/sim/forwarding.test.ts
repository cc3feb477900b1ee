/** Shows that runs with forwarding do forward, and for which faults. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Fault, FaultKind } from "./faults/kinds.ts";
import type { Outcome } from "./outcome.ts";
import { makePlan } from "./plan.ts";
import { simulateInWorker } from "./sim-worker.ts";

const SEED = 1;

function fault(kind: FaultKind, atMs = 1_000, lengthMs = 4_000): Fault {
  return { kind, atMs, lengthMs, seed: SEED };
}

async function run(...faults: Fault[]): Promise<Outcome> {
  const made = makePlan({
    seed: SEED,
    members: 3,
    simulatedMs: 6_000,
    faults: [],
    hasForwarding: true,
  });
  const changes = { watchers: 9, leaseClients: 9, hasAlarms: false };
  const traffic = { ...made.traffic, profile: "mixed", restMaxMs: 110, timeoutMs: 1_000, changes };
  const plan = { ...made, settings: {}, diskDelayMaxMs: 5, traffic, faults };
  const outcome = await simulateInWorker({ seed: SEED, plan });
  assert.equal(outcome.failure?.message, undefined);
  return outcome;
}

function forwarded({ figures: { observations } }: Outcome): number[] {
  return [
    observations.forwardedCalls,
    observations.forwardedWatches,
    observations.forwardedRenewals,
  ];
}

test("sim: clients of the RPC layer, and no fault → nothing is forwarded", async () => {
  assert.deepEqual(forwarded(await run()), [0, 0, 0]);
});

for (const kind of ["hungDisk", "cutLeaderLink"] as const) {
  test(`sim: the ${kind} fault → calls, watches and renewals are forwarded`, async () => {
    const counts = forwarded(await run(fault(kind)));
    assert.ok(Math.min(...counts) > 0, counts.join());
  });
}

test("sim: a member is repaired → its calls are forwarded", async () => {
  // This fault does nothing before the first election has ended, or if its entry writes no value.
  const { observations } = (await run(fault("wrongValue", 2_600))).figures;
  assert.equal(observations.storesReplaced, 1);
  assert.ok(observations.forwardedCalls > 0);
});

test("sim: the breakForwarding fault → hits a serving member, with the same trace each time", async () => {
  const faults = [fault("cutLeaderLink"), fault("breakForwarding", 3_000, 1_000)];
  const { digest, figures } = await run(...faults);
  assert.equal(figures.observations.forwardingsBroken, 1);
  assert.equal((await run(...faults)).digest, digest);
});
