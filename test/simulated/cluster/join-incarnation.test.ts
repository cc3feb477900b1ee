/** Members move from one incarnation to another with --join-incarnation, one at a time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathsOf } from "#datadir";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

/** All members but one lose their disks, and bootstrap a new incarnation while that one is down. */
async function twoIncarnations(seed: number) {
  const cluster = await SimulatedCluster.start({ seed, size: 5 });
  const { nodes } = cluster;
  // The checks of a single timeline do not apply.
  cluster.invariants.check = () => void cluster.invariants.breaches.splice(0);
  await cluster.untilLeader();
  await cluster.put("old", "v");
  await cluster.run(1_000);
  const [survivor, ...wiped] = nodes as [ClusterNode, ...ClusterNode[]];
  const { incarnation: old = "", currentRevision } = survivor.running;
  survivor.crash();
  for (const node of nodes) node.listedUrls = nodes.flatMap((one) => one.peerUrls);
  // All boot without their volumes, and then the survivor gets its own back.
  const volume = survivor.image();
  for (const node of nodes) node.wipe();
  await cluster.startAll();
  survivor.putBack(volume);
  await cluster.untilLeader();
  for (const key of ["new", "newer"]) await cluster.put(key, "v");
  await cluster.run(1_000);

  const restart = (node: ClusterNode, joinIncarnation?: string) => {
    node.crash();
    return cluster.settled(node.start({ joinIncarnation }));
  };
  /** Moves the members that are left, and waits until all of them have the old data. */
  const finish = async (moved: ClusterNode) => {
    for (const node of wiped) if (node !== moved) await restart(node, old);
    const hasOldData = ({ member }: ClusterNode) =>
      member?.incarnation === old && member.currentRevision === currentRevision;
    await cluster.until(() => nodes.every(hasOldData), "the old data on every member");
    cluster.abandon();
  };
  return { cluster, survivor, old, restart, finish };
}

// Regression: the member followed the leader that it had just left, which used up the flag.
test("--join-incarnation: the other incarnation still has a leader → the member ignores it, also after a restart", async () => {
  const { cluster, survivor, old, restart, finish } = await twoIncarnations(1);
  const first = cluster.followers()[0] as ClusterNode;
  await restart(survivor);
  for (let start = 0; start < 2; start += 1) {
    cluster.note("start");
    await restart(first, old);
    assert.match(cluster.trace.last(1, / start\n|has not joined/), new RegExp(`joined.*${old}`));
    await cluster.run(3_000);
    assert.deepEqual([first.running.incarnation, first.running.leader], [undefined, 0n]);
  }
  await finish(first);
});

test("--join-incarnation: the other incarnation lists the member under another ID → it does not rejoin there", async () => {
  const { cluster, survivor, old, restart, finish } = await twoIncarnations(2);
  const first = cluster.followers()[0] as ClusterNode;
  const { id } = first;
  first.wipe();
  await restart(first);
  await cluster.until(() => first.member?.incarnation !== undefined && first.id !== id, "a new ID");
  await cluster.run(2_000);
  await restart(survivor);
  await restart(first, old);
  await cluster.run(5_000);
  assert.deepEqual([first.running.incarnation, first.id], [undefined, id]);
  await finish(first);
});

for (const change of ["changes", "removes"]) {
  test(`--join-incarnation: the operator ${change} the flag before the member has joined → it returns to the other incarnation`, async () => {
    const { cluster, survivor, old, restart } = await twoIncarnations(3);
    const first = cluster.followers()[0] as ClusterNode;
    const { incarnation } = first.running;
    await restart(survivor);
    await restart(first, old);
    await cluster.run(1_000);
    await restart(first, change === "changes" ? incarnation : undefined);
    await cluster.until(() => first.member?.incarnation === incarnation, "the new incarnation");
    cluster.abandon();
  });
}

test("--join-incarnation: removed before the member has joined → it does not vote in its old cluster, and no write is lost", async () => {
  const { cluster, survivor, old, restart } = await twoIncarnations(5);
  const leader = await cluster.untilLeader();
  const { incarnation } = leader.running;
  const [behind, spare, moved] = cluster.followers();
  // With three voters left, `behind` and `moved` are a quorum.
  await cluster.run(6_000);
  for (const id of [cluster.bootstrapId(survivor), spare.id]) await cluster.remove(id);
  cluster.forget(spare);
  await cluster.untilApplied();
  behind.crash();
  await cluster.put("last", "v");
  leader.crash();
  await restart(survivor);
  await restart(moved, old);
  await cluster.run(1_000);
  survivor.crash();
  await restart(moved);
  await restart(behind);
  await cluster.run(30_000);
  assert.equal(cluster.leader()?.host, undefined);
  await restart(leader);
  await cluster.until(() => cluster.read(behind, "last") === "v", "the last write");
  await cluster.until(() => moved.member?.incarnation === incarnation, "a rejoin");
  cluster.abandon();
});

test("--join-incarnation: removed before the member has joined, then given again → the member joins", async () => {
  const { cluster, survivor, old, restart, finish } = await twoIncarnations(6);
  const first = cluster.followers()[0] as ClusterNode;
  await restart(survivor);
  await restart(first, old);
  for (const node of cluster.live) if (node !== survivor) node.crash();
  await restart(first);
  await cluster.run(5_000);
  await restart(first, old);
  await cluster.run(1_000);
  assert.equal(first.running.isQuarantined, false);
  await finish(first);
});

// Regression: the empty member passed on the survivor's watermarks, which made its new peers look
// rolled back. They took that for a fork, and never sent it any data.
test("two incarnations: a member of one loses its disk while the other runs → it rejoins its own", async () => {
  const { cluster, survivor, restart } = await twoIncarnations(4);
  const wiped = cluster.followers()[0] as ClusterNode;
  const { incarnation, currentRevision } = wiped.running;
  await restart(survivor);
  wiped.wipe();
  await restart(wiped);
  const isBack = () =>
    wiped.member?.incarnation === incarnation && wiped.running.currentRevision === currentRevision;
  await cluster.until(isBack, "the member's data");
  cluster.abandon();
});

// An empty member cannot tell its own cluster from another incarnation, so any watermark counts.
test("an empty member bootstraps while its peers are down, and restarts → it elects no lagging peer", async () => {
  const cluster = await SimulatedCluster.start({ seed: 7, size: 3 });
  const leader = await cluster.untilLeader();
  await cluster.run(2_000);
  const [behind, wiped] = cluster.followers();
  behind.crash();
  await cluster.put("last", "v");
  leader.crash();
  wiped.wipe();
  for (let start = 0; start < 3; start += 1) {
    wiped.crash();
    await cluster.settled(wiped.start());
    await cluster.run(1_000);
  }
  await cluster.settled(behind.start());
  await cluster.run(20_000);
  assert.equal(cluster.leader()?.host, undefined);
  cluster.abandon();
});

async function removeWal(node: ClusterNode) {
  const { wal } = pathsOf("/data/member.etcd");
  node.crash();
  node.diskDelayMaxMs = 0;
  await node.disk.remove(wal);
}

/** A member with the flag loses `lost` while the only other holder of a write is down. */
async function leftOverFlag(lost: "disk" | "WAL") {
  const cluster = await SimulatedCluster.start({ seed: 930, size: 3 });
  const leader = await cluster.untilLeader();
  await cluster.run(1_000);
  const [behind, flagged] = cluster.followers();
  const flags = { joinIncarnation: leader.running.incarnation };
  await cluster.settled(flagged.stop());
  await cluster.settled(flagged.start(flags));
  await cluster.run(2_000);
  await cluster.settled(behind.stop());
  await cluster.put("last", "v");
  const { currentRevision } = leader.running;
  leader.crash();
  if (lost === "disk") flagged.wipe();
  else await removeWal(flagged);
  flagged.wasRolledBack = true;
  flagged.listedUrls = cluster.nodes.flatMap((node) => node.peerUrls);
  await cluster.settled(behind.start());
  await cluster.run(3_000);
  const refusal = lost === "disk" ? /is left over from before/ : /there is no WAL/;
  await assert.rejects(cluster.settled(flagged.start(flags)), refusal);
  return { cluster, leader, behind, flagged, flags, currentRevision };
}

for (const lost of ["disk", "WAL"] as const) {
  test(`--join-incarnation: left over when the member loses its ${lost} → it does not vote, and no write is lost`, async () => {
    const { cluster, leader, flagged, flags, currentRevision } = await leftOverFlag(lost);
    await cluster.settled(leader.start());
    await cluster.untilLeader();
    await cluster.run(1_000);
    await cluster.settled(flagged.start(flags));
    const hasWrite = ({ member }: ClusterNode) => member?.currentRevision === currentRevision;
    await cluster.until(() => cluster.nodes.every(hasWrite), "the last write on every member");
    await cluster.close();
  });
}

test("--join-incarnation: given again after a start without it → the empty member votes", async () => {
  const { cluster, behind, flagged, flags } = await leftOverFlag("disk");
  cluster.invariants.mayFork = true;
  await cluster.settled(flagged.start());
  await cluster.run(1_000);
  await cluster.settled(flagged.stop());
  await cluster.settled(flagged.start(flags));
  assert.equal((await cluster.untilLeader()).host, behind.host);
  await cluster.close();
});

// docs/guarantees.md states this limit: such a start is the same as the flag's first use.
test("--join-incarnation: left over, and no running member has seen it → the empty member votes", async () => {
  const cluster = await SimulatedCluster.start({ seed: 930, size: 3 });
  const leader = await cluster.untilLeader();
  await cluster.run(1_000);
  const [behind, flagged] = cluster.followers();
  const flags = { joinIncarnation: leader.running.incarnation };
  await cluster.settled(behind.stop());
  await cluster.settled(flagged.stop());
  await cluster.settled(flagged.start(flags));
  await cluster.untilLeader();
  await cluster.put("last", "v");
  leader.crash();
  flagged.wipe();
  flagged.wasRolledBack = true;
  flagged.listedUrls = cluster.nodes.flatMap((node) => node.peerUrls);
  cluster.invariants.mayFork = true;
  await cluster.settled(behind.start());
  await cluster.run(3_000);
  await cluster.settled(flagged.start(flags));
  assert.equal((await cluster.untilLeader()).host, behind.host);
  await cluster.close();
});

test("--join-incarnation: the survivor still believes that it leads → the empty members vote", async () => {
  const cluster = await SimulatedCluster.start({ seed: 934, size: 3 });
  const leader = await cluster.untilLeader();
  await cluster.put("kept", "v");
  await cluster.run(1_000);
  const flags = { joinIncarnation: leader.running.incarnation };
  const wiped = cluster.followers();
  cluster.invariants.mayFork = true;
  for (const node of wiped) {
    node.wipe();
    node.listedUrls = cluster.nodes.flatMap((one) => one.peerUrls);
  }
  await cluster.settled(Promise.all(wiped.map((node) => node.start(flags))));
  const { currentRevision } = leader.running;
  const hasData = ({ member }: ClusterNode) => member?.currentRevision === currentRevision;
  await cluster.until(() => wiped.every(hasData), "the survivor's data on every member");
  await cluster.close();
});
