/** Disks that are full, or have sectors that cannot be read. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

/** Regression: the leader had to save the follower's restart counter on disk before it replied. */
test("full disk: a follower restarts while the leader's disk is full → it follows the leader", async () => {
  const cluster = await SimulatedCluster.start({ seed: 960, size: 3 });
  const leader = await cluster.untilLeader();
  const follower = cluster.followers()[0] as ClusterNode;
  await cluster.put("k", "v");
  await cluster.run(2_000);
  leader.disk.capacityBytes = leader.disk.usedBytes();
  await cluster.settled(cluster.putOn(leader, "k", "w"));
  follower.crash();
  await cluster.settled(follower.start());
  await cluster.until(() => follower.running.leader === leader.id, "a leader");
  cluster.abandon();
});

/** Leaves less than a quarter of a small disk free, which is still enough for some writes. */
function fill({ disk }: ClusterNode): void {
  disk.capacityBytes = Math.round(disk.usedBytes() * 1.25);
}

/**
 * Regression: one member's full disk made all members refuse writes, whereas an etcd cluster loses
 * that member and continues.
 */
test("full disk: on the leader of three → leadership moves and writes continue; on a second member → writes are refused until space is freed", async () => {
  const cluster = await SimulatedCluster.start({ seed: 960, size: 3 });
  const full = await cluster.untilLeader();
  for (let at = 0; at < 20; at += 1) await cluster.put(`k${at}`, "v".repeat(1_000));
  const [second, third] = cluster.followers() as [ClusterNode, ClusterNode];
  fill(full);
  await cluster.until(() => full.running.alarms().length > 0, "the alarm");
  await cluster.until(() => !full.running.core.raft.isLeader, "another leader");
  await cluster.settled(cluster.putOn(third, "goes on", "v"));
  fill(second);
  const isCapped = () => third.running.core.state.current.alarmSet.isCapped;
  await cluster.until(isCapped, "the alarm for all");
  await assert.rejects(cluster.settled(cluster.putOn(third, "refused", "v")), errors.NoSpace);
  second.disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  await cluster.until(() => !isCapped(), "the alarm for one");
  await cluster.settled(cluster.putOn(third, "goes on again", "v"));
  full.disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  await cluster.until(() => third.running.alarms().length === 0, "no alarm");
  await cluster.close();
});

/** Regression: every start failed with EIO until an operator removed the file. */
for (const name of ["epoch", "floors", "care.jsonl"]) {
  test(`bad sector: a member's ${name} is unreadable → the member starts and rewrites the file`, async () => {
    const cluster = await SimulatedCluster.start({ seed: 961, size: 3 });
    await cluster.untilLeader();
    await cluster.put("k", "v");
    await cluster.run(2_000);
    const node = cluster.followers()[0] as ClusterNode;
    node.crash();
    const { disk } = node;
    const path = `/data/member.etcd/member/${name}`;
    if (!(await disk.exists(path))) disk.place(path, Buffer.from("{}\n"));
    const readFile = disk.readFile.bind(disk);
    disk.readFile = (file) =>
      file === path
        ? Promise.reject(Object.assign(new Error("EIO"), { code: "EIO" }))
        : readFile(file);
    await cluster.settled(node.start());
    disk.readFile = readFile;
    await cluster.untilApplied();
    await cluster.put("k", "w");
    await cluster.run(2_000);
    node.crash();
    await cluster.settled(node.start());
    await cluster.untilApplied();
    await cluster.close();
  });
}
