/** Requests right after startup: writes to a new cluster, and manually raised alarms. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { AlarmAction, AlarmType } from "#wire";
import { SimulatedCluster } from "./harness.ts";

test("new cluster: a write arrives at once while an initial member is down → applied only after the cluster has its incarnation ID", async () => {
  const cluster = new SimulatedCluster({ seed: 5, size: 3 });
  const nodes = cluster.nodes.slice(0, 2);
  await cluster.settled(Promise.all(cluster.nodes.map((node) => node.start())));
  await cluster.until(
    () => nodes.every(({ running }) => running.core.repair.detector.mayCampaign),
    "the handshakes",
  );
  assert.equal(cluster.leader(), undefined);
  cluster.nodes[2].crash();
  await cluster.untilLeader();
  const incarnations = nodes.map(async (node) => {
    await cluster.putOn(node, node.host, "v");
    return node.running.incarnation;
  });
  for (const incarnation of await cluster.settled(Promise.all(incarnations))) {
    assert.match(incarnation ?? "none", /^[0-9a-f]{16}$/);
  }
  await cluster.close();
});

test("NOSPACE: raised manually before the first disk space check → it stays raised", async () => {
  const cluster = await SimulatedCluster.start({ seed: 6, size: 3 });
  const [node] = cluster.followers();
  assert.ok(node !== undefined);
  for (const through of [node, await cluster.untilLeader()]) {
    node.crash();
    await cluster.settled(node.start());
    const raised = { memberId: node.id, alarm: AlarmType.NOSPACE };
    const propose = (action: number) =>
      cluster.settled(cluster.propose(through, { kind: "alarm", alarm: { action, ...raised } }));
    await propose(AlarmAction.ACTIVATE);
    await cluster.run(3_000);
    assert.deepEqual(node.running.alarms(), [raised]);
    await propose(AlarmAction.DEACTIVATE);
  }
  await cluster.close();
});

test("readiness probe: sent as soon as a starting member knows a leader → passes only once the member is published", async () => {
  for (let seed = 1; seed <= 10; seed += 1) {
    const cluster = new SimulatedCluster({ seed, size: 3 });
    await cluster.settled(Promise.all(cluster.nodes.map((node) => node.start())));
    const names = cluster.nodes.map(async ({ id, running }) => {
      await new Promise((known) => running.onLeaderChange(known));
      return await new Promise((resolve, refused) => {
        const done = () => resolve(running.members().find((member) => member.id === id)?.name);
        running.probe({ done, refused });
      });
    });
    assert.deepEqual(await cluster.settled(Promise.all(names)), ["m1", "m2", "m3"], `seed ${seed}`);
    await cluster.close();
  }
});
