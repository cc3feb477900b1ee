/** Two rolled-back members run as a cluster before the intact third returns. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathsOf, readBootEpoch, writeBootEpoch } from "#datadir";
import { keepDataOf } from "./disaster.ts";
import { SimulatedCluster } from "./harness.ts";
import { type ClusterNode, DATA, type StartOptions } from "./node.ts";
import { observe } from "./observer.ts";

const WATERMARKS = "/data/member.etcd/member/floors";

function untilHealthy(cluster: SimulatedCluster, only?: readonly ClusterNode[]) {
  return observe(cluster, only).until("the end of all faults", ({ isHealthy }) => isHealthy);
}

/** The rolled-back members elect a leader, but take no write. */
async function forkedCluster() {
  const cluster = await SimulatedCluster.start({
    seed: 2,
    size: 3,
    settings: { logSegmentBytes: 65_536 },
  });
  // Disable the safety checks: this test makes the members' timelines fork on purpose.
  cluster.invariants.check = () => undefined;
  const [intact, ...others] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  const restart = (node: ClusterNode, options: StartOptions = {}) => {
    node.crash();
    return cluster.settled(node.start(options));
  };
  const reports = (node: ClusterNode, state: string) =>
    cluster.until(() => node.member?.faults()[0]?.state === state, `${node.host}: ${state}`);
  await cluster.run(1_500);
  const images = others.map((node) => ({ node, image: node.image() }));
  for (let count = 0; count < 5; count += 1) await cluster.put("old", String(count));
  await cluster.run(1_500);
  intact.crash();
  for (const { node, image } of images) node.putBack(image);
  for (const node of others) await restart(node);
  await cluster.untilLeader();
  await cluster.run(1_500);
  await restart(intact);
  for (const node of others) await reports(node, "rolled-back-no-quorum");
  assert.match(
    JSON.stringify(others[0].running.faults()),
    /start any stopped members.*holdfast disaster/,
  );
  return { cluster, intact, others, restart };
}

test("forked cluster: --force-new-cluster keeps the intact member's data", async () => {
  const { cluster, intact, others, restart } = await forkedCluster();
  for (const node of others) node.crash();
  await restart(intact, { forceNewCluster: true });
  await untilHealthy(cluster, [intact]);
  assert.deepEqual([await cluster.get("old"), await cluster.get("new")], ["4", undefined]);
  await cluster.close();
});

test("forked cluster: `holdfast disaster` keeps the intact member's data", async () => {
  const { cluster, intact, others } = await forkedCluster();
  await keepDataOf(cluster, [intact]);
  for (const node of others) assert.equal(await cluster.settled(cluster.getOn(node, "old")), "4");
  cluster.abandon();
});

/** Leaves the boot epoch with which 0.8.0 tells its peers that --accept-rollback was given. */
async function acceptAsOldRelease(node: ClusterNode): Promise<void> {
  const { bootEpoch: path } = pathsOf(DATA);
  node.crash();
  node.diskDelayMaxMs = 0;
  const { epoch } = (await readBootEpoch(node.disk, path)) ?? assert.fail("no boot epoch");
  await writeBootEpoch(node.disk, path, { epoch: epoch + 100, nonce: 1, base: epoch + 100 });
}

test("forked cluster: members of 0.8.0 have accepted their rollback → the intact member keeps its writes until their side is chosen", async () => {
  const { cluster, intact, others, restart } = await forkedCluster();
  const { id } = intact;
  for (const node of others) {
    await acceptAsOldRelease(node);
    await restart(node);
    await cluster.run(5_000);
  }
  await cluster.put("new", "1");
  await cluster.until(() => stateOf(intact) === "diverged", "the intact member's report");
  await cluster.run(10_000);
  assert.equal(intact.id, id, "consent on other members does not give up its writes");
  await keepDataOf(cluster, others);
  assert.equal(await cluster.settled(cluster.getOn(intact, "new")), "1");
  cluster.abandon();
});

/** Two of three members roll back to old disks, then outgrow the third's log while it is down. */
async function outgrown(
  seed: number,
  { hasWatermarks = true, takesWrites = true, hasSnapshots = hasWatermarks, hasWal = true } = {},
) {
  const settings = { snapshotCount: 10, snapshotCatchUpEntries: 5, logSegmentBytes: 65_536 };
  const cluster = await SimulatedCluster.start({
    seed,
    size: 3,
    ...(hasSnapshots && { settings }),
  });
  cluster.invariants.check = () => undefined;
  await cluster.untilLeader();
  const intact = cluster.followers()[0] as ClusterNode;
  const others = cluster.nodes.filter((node) => node !== intact);
  const restart = (node: ClusterNode, options: StartOptions = {}) => {
    node.crash();
    return cluster.settled(node.start(options));
  };
  await cluster.run(1_500);
  const images = others.map((node) => ({ node, image: node.image() }));
  for (let count = 0; count < 5; count += 1) await cluster.put("old", String(count));
  await cluster.run(1_500);
  await cluster.settled(intact.stop());
  // Without the intact member's record of its peers' progress, only Raft can notice the conflict.
  if (!hasWatermarks) await cluster.settled(intact.disk.remove(WATERMARKS));
  if (!hasWal) await cluster.settled(intact.disk.remove("/data/member.etcd/member/wal"));
  for (const { node, image } of images) node.putBack(image);
  for (let round = 0; round < (takesWrites ? 2 : 12); round += 1) {
    for (const node of others) await restart(node);
    await cluster.untilLeader();
    await cluster.run(500);
    for (let count = 0; takesWrites && count < 30; count += 1)
      await cluster.put("new", String(count));
  }
  const { id } = await cluster.settled(intact.start());
  await cluster.run(20_000);
  assert.equal(intact.id, id, "the intact member is not replaced");
  const { store } = intact.running.core.state.current;
  assert.equal(
    store.currentRevision,
    hasWal ? 6 : 1,
    "it keeps its five writes, and takes none of the others'",
  );
  return { cluster, intact, others, restart };
}

const stateOf = ({ running }: ClusterNode) => running.faults()[0]?.state;

test("rollback of a majority: it writes past the intact member's log → it goes on serving, and that member's data can be kept", async () => {
  const { cluster, intact, others, restart } = await outgrown(3);
  await cluster.settled(cluster.putOn(others[0], "new", "30"));
  assert.equal(stateOf(intact), "diverged");
  assert.match(
    intact.running.faults()[0].problem,
    /holds 5 writes that the others lack, and they held 60/,
  );
  for (const node of others) node.crash();
  await restart(intact, { forceNewCluster: true });
  assert.deepEqual([await cluster.get("old"), await cluster.get("new")], ["4", undefined]);
  await cluster.close();
});

test("rollback of a majority: it has taken no write → it stops, until the operator chooses a side", async () => {
  const { cluster, intact, others } = await outgrown(4, { takesWrites: false });
  assert.deepEqual(others.map(stateOf), ["rolled-back-forked", "rolled-back-forked"]);
  await keepDataOf(cluster, [intact]);
  await untilHealthy(cluster);
  for (const node of cluster.nodes) {
    assert.equal(await cluster.settled(cluster.getOn(node, "old")), "4");
  }
  cluster.abandon();
});

test("rollback of a majority: no peer remembers its later state → the intact member waits, also after a restart, until the operator decides", async () => {
  const { cluster, intact, others, restart } = await outgrown(5, { hasWatermarks: false });
  assert.equal(stateOf(intact), "diverged");
  await restart(intact);
  await cluster.run(10_000);
  assert.equal(stateOf(intact), "diverged");
  await keepDataOf(cluster, others);
  await untilHealthy(cluster);
  assert.equal(await cluster.settled(cluster.getOn(intact, "new")), "29");
  cluster.abandon();
});

test("rollback of a majority: only its snapshot shows what it lacks → the intact member keeps its store", async () => {
  const { cluster, intact } = await outgrown(6, {
    hasWatermarks: false,
    takesWrites: false,
    hasSnapshots: true,
  });
  assert.equal(stateOf(intact), "diverged");
  await cluster.close();
});

/** The follower of the majority stops before it learns that the last write is committed. */
async function forcedBesideStoppedMajority(seed: number) {
  const cluster = await SimulatedCluster.start({ seed, size: 3 });
  cluster.invariants.check = () => undefined;
  await cluster.put("old", "1");
  const [forced, ...others] = [...cluster.followers(), await cluster.untilLeader()];
  await cluster.run(1_500);
  forced.crash();
  await cluster.put("new", "1");
  for (const node of others) await cluster.settled(node.stop());
  await cluster.settled(forced.start({ forceNewCluster: true }));
  return { cluster, forced, others };
}

for (const seed of [1, 2, 6, 7, 10, 11]) {
  test(`forced cluster: the majority restarts with a further write → it ignores its removal, and the fork is reported, seed ${seed}`, async () => {
    const { cluster, forced, others } = await forcedBesideStoppedMajority(seed);
    for (const node of others) await cluster.settled(node.start());
    await cluster.run(10_000);
    for (const node of others) assert.equal(await cluster.settled(cluster.getOn(node, "new")), "1");
    await cluster.until(() => stateOf(forced) === "history-fork", "the report");
    for (const node of others) node.crash();
    await untilHealthy(cluster, [forced]);
    await cluster.close();
  });
}

for (const kept of ["forced", "returning"] as const) {
  test(`forced cluster: a member returns, unaware that its last write was acknowledged → it stays, and the ${kept} member can be chosen`, async () => {
    const { cluster, forced, others } = await forcedBesideStoppedMajority(7);
    const [returning, leader] = others;
    cluster.forget(leader);
    // The cluster remembers that the removal was forced.
    await cluster.settled(forced.stop());
    for (const node of [forced, returning]) await cluster.settled(node.start());
    await cluster.until(() => stateOf(forced) === "history-fork", "the report");
    assert.equal(cluster.read(returning, "new"), undefined, "the write is only in its log");
    await cluster.run(10_000);
    assert.equal(returning.wasRemoved, false);
    await keepDataOf(cluster, [{ forced, returning }[kept]]);
    assert.equal(await cluster.get("new"), kept === "forced" ? undefined : "1");
    cluster.abandon();
  });
}

test("removal by a quorum: the member has a write that was never committed → it exits, and no fork is reported", async () => {
  const cluster = await SimulatedCluster.start({ seed: 11, size: 3 });
  const removed = await cluster.untilLeader();
  const { id } = removed;
  await cluster.put("old", "1");
  cluster.network.partition([[removed.host], cluster.followers().map(({ host }) => host)]);
  void cluster.putOn(removed, "lost", "1").catch(() => cluster.note("the put has failed"));
  await cluster.run(500);
  removed.crash();
  await cluster.run(10_000);
  await cluster.remove(id);
  await cluster.untilApplied();
  cluster.network.heal();
  const { committed, logged } = (await cluster.settled(removed.start())).fleet.writes.all();
  assert.notDeepEqual(logged, committed);
  await cluster.until(() => removed.wasRemoved, "its exit");
  assert.deepEqual(cluster.invariants.forkReports, []);
  await cluster.close();
});

test("rollback of a majority: the intact member has also lost its WAL → it is not replaced unasked", async () => {
  const { cluster, intact } = await outgrown(8, { hasWal: false });
  assert.equal(stateOf(intact), "diverged");
  await cluster.close();
});

test("rollback of a majority: the third voter returns with no write that it lacks → only that one is replaced", async () => {
  const cluster = await SimulatedCluster.start({ seed: 10, size: 3 });
  cluster.invariants.check = () => undefined;
  await cluster.put("old", "1");
  await cluster.run(1_500);
  const [third, ...others] = cluster.nodes;
  const images = others.map((node) => ({ node, id: node.id, image: node.image() }));
  for (const node of cluster.nodes) node.crash();
  for (const node of cluster.nodes) await cluster.settled(node.start());
  await cluster.run(5_000);
  for (const node of cluster.nodes) node.crash();
  for (const { node, image } of images) node.putBack(image);
  for (const node of others) await cluster.settled(node.start());
  await cluster.put("new", "1");
  await cluster.settled(third.start());
  await cluster.run(20_000);
  for (const { node, id } of images) assert.deepEqual([node.id, stateOf(node)], [id, undefined]);
  assert.equal(await cluster.settled(cluster.getOn(third, "new")), "1");
  await cluster.close();
});
