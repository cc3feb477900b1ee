/**
 * A leader whose own disk hangs held up the writes of all for as long as it did, where the others
 * knew no more than it had written: it handed over only when they did.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

/** A write that meets the hanging leader may fail; soon after, another member leads. */
async function assertWritable(cluster: Cluster, hanging: ClusterNode): Promise<void> {
  const other = cluster.followers()[0] as ClusterNode;
  await cluster.settled(cluster.putOn(other, "a", "2").catch(() => undefined));
  await cluster.run(5_000);
  assert.notEqual(cluster.leader(), hanging);
  await cluster.settled(cluster.putOn(other, "a", "3"));
}

test("writes: the disk of the leader's store hangs, its log's does not → another member leads, writes go on", async () => {
  const cluster = await Cluster.start({ seed: 21, size: 3 });
  const leader = await cluster.untilLeader();
  await cluster.settled(cluster.putOn(leader, "a", "1"));
  await cluster.run(1_000);
  // More than what may wait for the store does; a commit has begun, and does not end.
  Object.defineProperty(leader.running.parts.state.current.backend, "overlayBytes", {
    get: () => 2 ** 28,
  });
  await assertWritable(cluster, leader);
  cluster.abandon();
});

test("writes: the leader's disk hangs while it notes that a change of the members is committed → another member leads, writes go on", async () => {
  const cluster = await Cluster.start({ seed: 22, size: 3 });
  const leader = await cluster.untilLeader();
  await cluster.settled(cluster.putOn(leader, "a", "1"));
  await cluster.run(10_000);
  const { driver } = leader.running.parts;
  const { committed } = driver;
  const { delay } = leader.disk;
  // The entry itself is written; what is begun when it is committed does not end.
  Object.defineProperty(leader.disk, "delay", {
    value: () => (driver.committed > committed ? new Promise(() => undefined) : delay()),
  });
  const added = cluster.ask(leader, (member, waiter) =>
    member.cluster.add(["http://new:2380"], true, waiter),
  );
  added.catch(() => undefined);
  await cluster.run(100);
  assert.equal(driver.isChangeWaiting, true);
  await assertWritable(cluster, leader);
  cluster.abandon();
});
