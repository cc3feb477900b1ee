import assert from "node:assert/strict";
import { test } from "node:test";
import { coverage } from "#lineage";
import { SimulatedCluster } from "./harness.ts";

test("deposed leader: one append replaces its last entries and commits beyond them → they never count as committed", async (t) => {
  const cluster = await SimulatedCluster.start({ seed: 1, size: 3 });
  const deposed = await cluster.untilLeader();
  const others = cluster.followers();
  await cluster.settled(cluster.putOn(deposed, "common", "v"));
  cluster.network.partition([[deposed.host], others.map(({ host }) => host)]);
  await cluster.refusal(cluster.putOn(deposed, "never committed", "v"));
  await cluster.settled(cluster.putOn(others[0], "later", "v"));

  // A vote can arrive in the same turn of the event loop, before the append has been stored.
  const { driver, writes } = deposed.running.core;
  const step = driver.node.step.bind(driver.node);
  const seen = new Set<string>();
  t.mock.method(driver.node, "step", (message) => {
    const result = step(message);
    seen.add(coverage(others[0].running.core.writes.applied, writes.recent().committed));
    return result;
  });
  cluster.network.heal();
  await cluster.untilApplied();
  assert.deepEqual([...seen], ["holds"]);
  await cluster.close();
});
