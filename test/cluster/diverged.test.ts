/** Two rolled-back members run as a cluster before the intact third returns. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "./harness.ts";
import type { ClusterNode, StartOptions } from "./node.ts";

async function diverged() {
  const cluster = await Cluster.start({ seed: 2, size: 3, settings: { logSegmentBytes: 65_536 } });
  // Two histories are the point here.
  cluster.invariants.check = () => undefined;
  const [intact, ...others] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  const restart = (node: ClusterNode, options: StartOptions = {}) => {
    node.crash();
    return cluster.settled(node.start(options));
  };
  const reports = (node: ClusterNode, state: string) =>
    cluster.until(() => node.member?.findings()[0]?.state === state, `${node.host}: ${state}`);
  await cluster.run(1_500);
  const images = others.map((node) => ({ node, image: node.image() }));
  for (let count = 0; count < 5; count += 1) await cluster.put("old", String(count));
  await cluster.run(1_500);
  intact.crash();
  for (const { node, image } of images) node.putBack(image);
  for (const node of others) await restart(node);
  await cluster.put("new", "1");
  await restart(intact);
  for (const node of others) await reports(node, "rolled-back-no-quorum");
  await restart(others[0], { acceptsRollback: true });
  await reports(intact, "diverged-no-quorum");
  return { cluster, intact, others, restart };
}

test("diverged: the command that keeps the intact member's data works", async () => {
  const { cluster, intact, others, restart } = await diverged();
  for (const node of others) node.crash();
  await restart(intact, { forceNewCluster: true });
  assert.deepEqual([await cluster.get("old"), await cluster.get("new")], ["4", undefined]);
  await cluster.close();
});

test("diverged: the command that keeps the others' data works", async () => {
  const { cluster, intact, others, restart } = await diverged();
  const { id } = intact;
  await restart(others[1], { acceptsRollback: true });
  const isBack = () => intact.member?.id !== id && intact.member?.isLearner === false;
  await cluster.until(() => isBack() && intact.running.leader !== 0n, "the replacement");
  assert.equal(await cluster.settled(cluster.getOn(intact, "new")), "1");
  await cluster.close();
});
