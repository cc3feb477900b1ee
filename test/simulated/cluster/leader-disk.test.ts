/**
 * Regression: a leader with a hung disk blocked all writes for as long as it hung, because it
 * transferred leadership only if its followers had entries that it had not yet written.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

/** A write that meets the hanging leader may fail; soon after, another member leads. */
async function assertWritable(cluster: SimulatedCluster, hanging: ClusterNode): Promise<void> {
  const other = cluster.followers()[0] as ClusterNode;
  await cluster.settled(cluster.putOn(other, "a", "2").catch(() => undefined));
  await cluster.run(5_000);
  assert.notEqual(cluster.leader(), hanging);
  await cluster.settled(cluster.putOn(other, "a", "3"));
}

test("writes: the leader's store hangs while its log works → another member leads, and writes continue", async () => {
  const cluster = await SimulatedCluster.start({ seed: 21, size: 3 });
  const leader = await cluster.untilLeader();
  await cluster.settled(cluster.putOn(leader, "a", "1"));
  await cluster.run(1_000);
  // Simulate a commit that never ends: the uncommitted bytes exceed the backlog limit.
  Object.defineProperty(leader.running.core.state.current.backend, "overlayBytes", {
    get: () => 2 ** 28,
  });
  await assertWritable(cluster, leader);
  cluster.abandon();
});

test("writes: the leader's disk hangs while it persists the commit of a membership change → another member leads, and writes continue", async () => {
  const cluster = await SimulatedCluster.start({ seed: 22, size: 3 });
  const leader = await cluster.untilLeader();
  await cluster.settled(cluster.putOn(leader, "a", "1"));
  await cluster.run(10_000);
  const { raft } = leader.running.core;
  const { committed } = raft;
  const { delay } = leader.disk;
  // The entry itself is written, but disk operations started after its commit never finish.
  Object.defineProperty(leader.disk, "delay", {
    value: () => (raft.committed > committed ? new Promise(() => undefined) : delay()),
  });
  const added = cluster.ask(leader, (member, waiter) =>
    member.cluster.add(["http://new:2380"], true, waiter),
  );
  added.catch(() => undefined);
  await cluster.run(100);
  assert.equal(raft.isChangeWaiting, true);
  await assertWritable(cluster, leader);
  cluster.abandon();
});
