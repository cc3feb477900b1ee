/** Disks that are full, or have sectors that cannot be read. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "../../src/errors/index.ts";
import { Cluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

/** It noted the follower's new life in a new file before it answered, and had no room for one. */
test("full disk: a follower is started again while the leader's disk has no room → it follows", async () => {
  const cluster = await Cluster.start({ seed: 960, size: 3 });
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

/** Less than a fourth of a small disk is free, and enough for some writes. */
function fill({ disk }: ClusterNode): void {
  disk.capacityBytes = Math.round(disk.usedBytes() * 1.25);
}

/**
 * Something fills the disk of one member. All members refused writes for as long as that lasted,
 * where a cluster of etcd loses that member and goes on.
 */
test("full disk: of one of three members, the leader → another one leads, and writes go on; of a second one → they are refused until there is room", async () => {
  const cluster = await Cluster.start({ seed: 960, size: 3 });
  const full = await cluster.untilLeader();
  for (let at = 0; at < 20; at += 1) await cluster.put(`k${at}`, "v".repeat(1_000));
  const [second, third] = cluster.followers() as [ClusterNode, ClusterNode];
  fill(full);
  await cluster.until(() => full.running.alarms().length > 0, "the alarm");
  await cluster.until(() => !full.running.parts.driver.isLeader, "another leader");
  await cluster.settled(cluster.putOn(third, "goes on", "v"));
  fill(second);
  const isCapped = () => third.running.parts.state.current.alarmSet.isCapped;
  await cluster.until(isCapped, "the alarm for all");
  await assert.rejects(cluster.settled(cluster.putOn(third, "refused", "v")), errors.NoSpace);
  second.disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  await cluster.until(() => !isCapped(), "the alarm for one");
  await cluster.settled(cluster.putOn(third, "goes on again", "v"));
  full.disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  await cluster.until(() => third.running.alarms().length === 0, "no alarm");
  await cluster.close();
});

/** Each start ended with EIO until a person had removed the file. */
for (const name of ["epoch", "floors", "care.jsonl"]) {
  test(`bad sector: under a member's ${name} → it starts, and the file is written anew`, async () => {
    const cluster = await Cluster.start({ seed: 961, size: 3 });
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
    await cluster.untilEven();
    await cluster.put("k", "w");
    await cluster.run(2_000);
    node.crash();
    await cluster.settled(node.start());
    await cluster.untilEven();
    await cluster.close();
  });
}
