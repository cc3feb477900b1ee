/** Rights in the simulator. `npm run sim -- --rights` gives more output. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { randomRuns, SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { SimulatedCluster } from "../cluster/harness.ts";
import { nextCall } from "./rights/calls.ts";
import { RightsTraffic } from "./rights/traffic.ts";
import { simulateInWorker } from "./sim-worker.ts";

const RUN_MS = 15_000;

for (let seed = 1; seed <= randomRuns(2, 300); seed += 1) {
  test(`sim: rights change under the faults of seed ${seed} → no call succeeds without permission`, async () => {
    const options = { seed, simulatedMs: RUN_MS, hasRights: true };
    const { failure, figures } = await simulateInWorker(options);
    const again = `npm run sim -- --rights --seed ${seed} --runs 1 --minutes ${RUN_MS / 60_000}`;
    assert.equal(failure?.message, undefined, again);
    assert.ok(figures.answered > 0, "clients got something done");
  });
}

test("sim: rights without faults → every call is served with a token and with a certificate", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const cluster = new SimulatedCluster({ seed: 1, size: 1, hasClientCertificates: true });
  t.after(() => cluster.abandon());
  const traffic = new RightsTraffic(cluster, new Prng(1));
  await cluster.startAll();
  await traffic.prepare();
  traffic.start();
  await cluster.run(120_000);
  traffic.check();
  const { accesses, periods } = traffic.history;
  const pathOf = ({ text }: { text: string }) => /\/\S+/.exec(text)?.[0] ?? [];
  const prng = new Prng(1);
  const tried = Array.from({ length: 1_000 }, () => nextCall(prng).request.path);
  const served = accesses.filter(
    ({ outcome, from }) => outcome === "served" && periods[from]!.rights.isEnabled,
  );
  for (const kind of ["token", "certificate"]) {
    const paths = served.filter(({ credential }) => credential.kind === kind).flatMap(pathOf);
    assert.deepEqual(new Set(paths), new Set(tried), kind);
  }
  assert.ok(served.some(({ kind }) => kind === "event"));
});
