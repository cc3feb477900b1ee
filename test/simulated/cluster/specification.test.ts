/**
 * Requests from the whole schema, checked by test/support/model/specification.ts, on members that
 * lag, forward and restart. The simulator sends them too, under all its faults.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { IS_LONG } from "../../support/harness/long-suite.ts";
import { profileNamed } from "../../support/model/profiles.ts";
import { whyInvalid } from "../../support/model/specification.ts";
import { ClusterTraffic } from "./cluster-traffic.ts";
import { SimulatedCluster } from "./harness.ts";

const PROFILE = {
  ...profileNamed("put"),
  clients: 0,
  schemaClients: 6,
  watchers: 1,
  restMaxMs: 10,
  timeoutMs: 1_000,
};

for (const seed of IS_LONG ? [1, 2] : [1]) {
  test(`specification: seed ${seed}, while a follower lags and restarts → every response is the specified one (KV-02 KV-04 TX-04 TX-05 TX-08 TX-11 DV-12)`, async () => {
    const cluster = await SimulatedCluster.start({ seed, size: 3 });
    const options = { profile: PROFILE, prng: new Prng(seed), usesRpc: true };
    const traffic = new ClusterTraffic(cluster, options);
    const follower = cluster.followers()[0]!;
    traffic.start();
    await cluster.run(3_000);
    cluster.network.cut(follower.host, cluster.leader()!.host);
    await cluster.run(3_000);
    await cluster.heal();
    follower.kill();
    await cluster.run(500);
    await cluster.heal();
    await cluster.run(3_000);
    await traffic.stop();
    await traffic.finish();
    assert.deepEqual(traffic.problems(), []);

    const { calls } = traffic.traffic.side.recorder;
    const reasons = calls.map(({ request }) => request.kind === "kv" && whyInvalid(request));
    assert.equal(new Set(reasons.filter(Boolean)).size, 8, "each kind of invalid request was sent");
    assert.ok(traffic.answered > 1_000, `${traffic.answered} answers`);
    await cluster.close();
  });
}
