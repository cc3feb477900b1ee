/** Requests right after startup: writes to a new cluster, and manually raised alarms. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { AlarmAction, AlarmType } from "#wire";
import { Cluster } from "./harness.ts";

test("new cluster: a write arrives at once while an initial member is down → applied only after the cluster has its incarnation ID", async () => {
  const cluster = new Cluster({ seed: 5, size: 3 });
  const nodes = cluster.nodes.slice(0, 2);
  await cluster.settled(Promise.all(nodes.map((node) => node.start())));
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
  const cluster = await Cluster.start({ seed: 6, size: 3 });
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
