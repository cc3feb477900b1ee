/** Members that have lost their disks, beside the survivors of their cluster. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathsOf, writeBootEpoch, writeRejoin, writeWhole } from "#datadir";
import { permitWithoutData } from "#lineage";
import { keepDataOf } from "./disaster.ts";
import { SimulatedCluster } from "./harness.ts";
import { type ClusterNode, DATA } from "./node.ts";

/** All members but one lose their disks, and bootstrap a new incarnation while that one is down. */
async function twoIncarnations(seed: number) {
  const cluster = await SimulatedCluster.start({ seed, size: 5 });
  const { nodes } = cluster;
  // The checks of a single timeline do not apply.
  cluster.invariants.check = () => void cluster.invariants.breaches.splice(0);
  await cluster.untilLeader();
  await cluster.put("old", "v");
  await cluster.run(1_000);
  const [survivor] = nodes;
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

  const restart = (node: ClusterNode) => {
    node.crash();
    return cluster.settled(node.start());
  };
  return { cluster, survivor, restart };
}

for (const hasNewId of [false, true]) {
  const other = hasNewId ? "has replaced a member" : "has a leader";
  test(`two incarnations: the survivor is chosen while the other ${other} → all members get its data`, async () => {
    const { cluster, survivor } = await twoIncarnations(hasNewId ? 2 : 1);
    if (hasNewId) {
      const [first] = cluster.followers();
      const { id } = first;
      first.wipe();
      await cluster.settled(first.start());
      const isBack = () => first.member?.incarnation !== undefined && first.id !== id;
      await cluster.until(isBack, "a new ID");
      await cluster.run(2_000);
    }
    await keepDataOf(cluster, [survivor]);
    await cluster.untilApplied();
    for (const node of cluster.nodes)
      assert.deepEqual([cluster.read(node, "old"), cluster.read(node, "new")], ["v", undefined]);
    cluster.abandon();
  });
}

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

/** Leaves the files of 0.8.0 after --join-incarnation let an empty member keep its ID and vote. */
async function joinAsOldRelease(cluster: SimulatedCluster, node: ClusterNode, hasRun: boolean) {
  const { id, clusterId, incarnation } = node.running;
  const members = node.running.members();
  const paths = pathsOf(DATA);
  node.wipe();
  node.diskDelayMaxMs = 0;
  await node.disk.makeDirectory(DATA);
  const note = { stage: "joining", label: "empty", clusterId, oldId: id, id, members } as const;
  const write = (rest: object) =>
    writeRejoin(node.disk, DATA, { ...note, ...rest }, permitWithoutData(), undefined);
  if (hasRun) {
    // This start creates the WAL. No peer runs, so the member learns nothing.
    await write({});
    await cluster.settled(node.start());
    node.kill();
    await writeBootEpoch(node.disk, paths.bootEpoch, { epoch: 1e9, nonce: 1, base: 1e9 });
  }
  await write({ recovery: "accept-loss", incarnation });
  await writeWhole(node.disk, paths.oldFlags, Buffer.from(`--join-incarnation=${incarnation}\n`));
}

for (const hasRun of [false, true]) {
  test(`a rejoin under the old ID that 0.8.0 has ${hasRun ? "begun" : "recorded"} → the empty member does not vote, and no write is lost`, async () => {
    const cluster = await SimulatedCluster.start({ seed: 930, size: 3 });
    const leader = await cluster.untilLeader();
    await cluster.run(1_000);
    const [behind, empty] = cluster.followers();
    const { id } = empty;
    await cluster.settled(behind.stop());
    await cluster.put("last", "v");
    const { currentRevision } = leader.running;
    leader.crash();
    await joinAsOldRelease(cluster, empty, hasRun);
    for (const node of [behind, empty]) await cluster.settled(node.start());
    await cluster.run(20_000);
    assert.equal(cluster.leader()?.host, undefined);
    await cluster.settled(leader.start());
    const hasWrite = ({ member }: ClusterNode) => member?.currentRevision === currentRevision;
    await cluster.until(() => cluster.nodes.every(hasWrite), "the last write on every member");
    assert.notEqual(empty.id, id);
    await cluster.close();
  });
}

test("a wiped majority: the survivor still believes that it leads → it is recovered, and the empty members join it", async () => {
  const cluster = await SimulatedCluster.start({ seed: 934, size: 3 });
  const leader = await cluster.untilLeader();
  await cluster.put("kept", "v");
  await cluster.run(1_000);
  const wiped = cluster.followers();
  for (const node of wiped) {
    node.wipe();
    node.listedUrls = cluster.nodes.flatMap((one) => one.peerUrls);
  }
  await cluster.settled(Promise.all(wiped.map((node) => node.start())));
  await keepDataOf(cluster, [leader]);
  for (const node of wiped) assert.equal(await cluster.settled(cluster.getOn(node, "kept")), "v");
  cluster.abandon();
});
