/**
 * Feature negotiation in simulated clusters. test/process/release/ tests it against earlier
 * releases.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

const recordOf = (node: ClusterNode) =>
  node.running.core.state.current.machine.stored.features.text;

function writeRecord(cluster: SimulatedCluster, node: ClusterNode, features: string) {
  const attributes = { name: node.host, clientUrls: [...node.clientUrls] };
  return cluster.propose(node, {
    kind: "memberAttributesSet",
    memberId: node.id,
    attributes,
    features,
  });
}

test("features: the leader records each member's supported features once, and rewrites an invalid record", async (t) => {
  const cluster = await SimulatedCluster.start({ seed: 1, size: 3 });
  t.after(() => cluster.close());
  await cluster.run(2_000);
  const leader = await cluster.untilLeader();
  const record = recordOf(leader);
  assert.equal(Object.keys(JSON.parse(record ?? "{}").members).length, 3);
  for (const node of cluster.nodes) assert.equal(recordOf(node), record);

  const { machine } = leader.running.core.state.current;
  const { appliedIndex } = machine;
  await cluster.run(5_000);
  assert.equal(machine.appliedIndex, appliedIndex);

  await cluster.settled(writeRecord(cluster, leader, "{"));
  await cluster.until(() => recordOf(leader) === record, "the record is rewritten");
});
