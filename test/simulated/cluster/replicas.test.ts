/**
 * Replicas without agents, in simulated clusters. test/simulated/sim runs them under random faults.
 */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { errors } from "#errors";
import { LocalCall, wholeMessages } from "#grpc";
import type { MemberSettings, MembershipChange } from "#member";
import { AlarmType, emptyPutRequest, encodePutRequest, marshal } from "#wire";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";
import { RpcCaller } from "./rpc-caller.ts";

type Settings = Partial<MemberSettings>;

const VALUE = "v".repeat(1_000);
/** A write among the voters takes two disk writes and a round trip. */
const WRITE_MS_MAX = 5;

async function start(t: TestContext, settings: Settings = {}, own: Settings = {}) {
  const cluster = await SimulatedCluster.start({
    seed: 80,
    size: 3,
    settings: { heartbeatMs: 200, ...settings },
  });
  t.after(() => cluster.abandon());
  const leader = await cluster.untilLeader();
  const followers = cluster.followers();
  const replica = await cluster.joinReplica("r1", own);
  await cluster.until(() => leader.running.replica.has(replica.id), "the announcement");
  await cluster.run(1_000);
  const cutOff = () => cluster.network.partition([["r1"], ["m1", "m2", "m3"]]);
  return { cluster, leader, followers, replica, cutOff };
}

type Scene = Awaited<ReturnType<typeof start>>;

/** Sends a put through the member's gRPC handlers. Returns the error, if any. */
async function errorOfPut(
  cluster: SimulatedCluster,
  node: ClusterNode,
): Promise<string | undefined> {
  const put = marshal(encodePutRequest, { ...emptyPutRequest(), key: "k" });
  const call = new RpcCaller(cluster).call(node, "/etcdserverpb.KV/Put", put, 1_000);
  const outcome = await cluster.settled(call);
  return "error" in outcome ? outcome.error : undefined;
}

/** Leaves less than the reserve free. After some more writes the replica exits. */
async function fillDisk({ cluster, replica }: Scene): Promise<void> {
  replica.mayFail = true;
  replica.disk.capacityBytes = Math.round(replica.disk.usedBytes() * 1.25);
  await cluster.until(() => replica.running.replica.unfitness !== undefined, "the disk check");
}

const MISHAPS: Record<string, (scene: Scene) => unknown> = {
  "is down": ({ replica }) => replica.crash(),
  "is cut off": ({ cutOff }) => cutOff(),
  "has a slow disk": ({ replica }) => (replica.diskDelayMaxMs = 2_000),
  "has a full disk": fillDisk,
  "has a full disk, and reaches only the leader": (scene) => {
    for (const { host } of scene.followers) scene.cluster.network.cut("r1", host);
    return fillDisk(scene);
  },
};

for (const [name, mishap] of Object.entries(MISHAPS)) {
  test(`replica: ${name} → the voters' writes are as fast as before, with one of them down`, async (t) => {
    const scene = await start(t);
    const { cluster, leader, followers } = scene;
    followers[0]?.crash();
    await mishap(scene);
    for (let count = 0; count < 20; count += 1) {
      await cluster.settled(cluster.putOn(leader, "k", VALUE), WRITE_MS_MAX);
      await cluster.run(200);
    }
    assert.equal(leader.running.currentRevision, 21);
    assert.deepEqual(leader.running.alarms(), []);
  });
}

test("replica: its quota is smaller than the store → writes through it succeed, and no alarm is raised", async (t) => {
  const { cluster, leader, replica } = await start(t, {}, { quotaBytes: 10_000 });
  for (let count = 0; count < 30; count += 1) {
    await cluster.settled(cluster.putOn(replica, `k${count}`, VALUE));
    await cluster.run(100);
  }
  assert.deepEqual(leader.running.alarms(), []);
  assert.equal(cluster.read(replica, "k29"), VALUE);
});

test("replica: all writes arrive through it → the leader's quota raises NOSPACE", async (t) => {
  const { cluster, leader, replica } = await start(t, { quotaBytes: 20_000 }, { quotaBytes: 0 });
  const fill = async (): Promise<void> => {
    for (let count = 0; count < 40; count += 1) {
      await cluster.settled(cluster.putOn(replica, `k${count}`, VALUE));
      await cluster.run(100);
    }
  };
  await assert.rejects(fill(), errors.NoSpace);
  const alarms = leader.running.alarms().map(({ memberId, alarm }) => [memberId, alarm]);
  assert.deepEqual(alarms, [[leader.id, AlarmType.NOSPACE]]);
});

test("replica: absent → catches up from the log within --max-wals, and from a snapshot beyond", async (t) => {
  const log = { snapshotCount: 10, snapshotCatchUpEntries: 3, logSegmentBytes: 32_768, walsMax: 5 };
  const { cluster, leader, replica } = await start(t, log);
  const snapshotsAfterMissing = async (writes: number): Promise<number> => {
    const before = cluster.snapshotsDelivered;
    replica.crash();
    for (let count = 0; count < writes; count += 1) {
      await cluster.settled(cluster.putOn(leader, "k", VALUE));
      await cluster.run(20);
    }
    await cluster.run(1_000);
    await cluster.settled(replica.start());
    await cluster.untilApplied();
    return cluster.snapshotsDelivered - before;
  };
  assert.equal(await snapshotsAfterMissing(90), 0);
  assert.equal(await snapshotsAfterMissing(250), 1);
  await cluster.sameHash();
});

test("replica: cut off → loses its leader and ends the watches that require one, until the link is back", async (t) => {
  const { cluster, leader, replica, cutOff } = await start(t);
  const path = "/etcdserverpb.Watch/Watch";
  const method = new RpcCaller(cluster).methodsOf(replica).get(path);
  assert.ok(method !== undefined);
  const ends: string[] = [];
  for (const value of ["true", "false"]) {
    const origin = {
      peer: { address: "client", isTls: false },
      metadata: [{ name: "hasleader", value }],
      deadlineMs: Number.POSITIVE_INFINITY,
    };
    const onEnd = (_: unknown, error: string) => void ends.push(`${value}: ${error}`);
    new LocalCall(
      { path, method },
      origin,
      wholeMessages(() => true, onEnd),
    ).start();
  }
  cutOff();
  await cluster.until(() => replica.running.leader === 0n, "the loss of the leader", 2_500);
  await cluster.run(3_100);
  assert.deepEqual(ends, [`true: ${errors.NoLeader.message}`]);
  cluster.network.heal();
  await cluster.until(() => replica.running.leader === leader.id, "the leader", 1_000);
  assert.equal(await errorOfPut(cluster, replica), undefined);
});

test("replica: its lag grows while it is cut off, slow or restarted, and it has every write from before its lag", async (t) => {
  const { cluster, leader, replica, cutOff } = await start(t);
  const acknowledged: { atMs: number; revision: number }[] = [];
  /** Writes for `ms`, and returns the lag. */
  const lagAfter = async (ms: number): Promise<number> => {
    for (const endMs = cluster.nowMs + ms; cluster.nowMs < endMs;) {
      const revision = await cluster.settled(cluster.putOn(leader, "k", "v"));
      acknowledged.push({ atMs: cluster.nowMs, revision });
      await cluster.run(50);
      const heardMs = cluster.nowMs - (replica.running.replica.lagMs as number);
      const due = acknowledged.findLast(({ atMs }) => atMs < heardMs)?.revision ?? 0;
      assert.ok(replica.running.currentRevision >= due, `revision ${due} is missing`);
    }
    return replica.running.replica.lagMs as number;
  };
  assert.ok((await lagAfter(1_000)) < 1_000);
  cluster.network.setConditions("r1", leader.host, { delayMinMs: 300, delayMaxMs: 400 });
  replica.diskDelayMaxMs = 1_000;
  assert.ok((await lagAfter(4_000)) > 600);
  replica.diskDelayMaxMs = 0;
  cutOff();
  assert.ok((await lagAfter(3_000)) > 3_000);
  cluster.network.heal();
  assert.ok((await lagAfter(8_000)) < 1_000);
  cutOff();
  replica.crash();
  await cluster.settled(replica.start());
  await cluster.settled(replica.running.replica.leaderless);
  assert.ok((await lagAfter(1_000)) > 4_000);
});

/** Regression: the time was saved before the store and the commit index were. */
test("replica: loses power just after saving its lag → it still has every write from before that lag", async (t) => {
  const commitInterval = { intervalMs: 60_000, operations: 10_000 };
  const { cluster, leader, replica, cutOff } = await start(t, {}, { commitInterval });
  await cluster.settled(cluster.putOn(leader, "k", "v"));
  const acknowledgedMs = cluster.nowMs;
  await cluster.run(7_000);
  cutOff();
  replica.crash();
  await cluster.settled(replica.start());
  await cluster.settled(replica.running.replica.leaderless);
  assert.ok(cluster.nowMs - (replica.running.replica.lagMs as number) > acknowledgedMs);
  assert.equal(cluster.read(replica, "k"), "v");
});

test("replica: the preferred member cannot reach it → that member leads all the same", async (t) => {
  const { cluster, leader, followers } = await start(t);
  const preferred = followers[0] as ClusterNode;
  cluster.network.cut("r1", preferred.host);
  await cluster.run(2_000);
  await cluster.settled(leader.running.priorities.set(preferred.id, 9));
  await cluster.run(10_000);
  assert.equal(cluster.leader()?.host, preferred.host);
});

test("replica: does not count against --max-learners, while a plain learner counts and refuses writes", async (t) => {
  const { cluster, leader, replica } = await start(t, { learnersMax: 1 });
  await cluster.joinReplica("r2");
  const learner = await cluster.join("learner", { isLearner: true });
  await cluster.untilReady();
  await cluster.run(6_000);
  const added = cluster.ask<MembershipChange>(leader, (member, waiter) =>
    member.cluster.add(["http://another:2380"], true, waiter),
  );
  assert.equal(await cluster.refusal(added), errors.TooManyLearners);
  assert.equal(await errorOfPut(cluster, learner), errors.NotSupportedForLearner.message);
  assert.equal(await errorOfPut(cluster, replica), undefined);
  assert.equal(learner.running.replica.lagMs, undefined);
  await cluster.promote(learner.id);
  await cluster.untilApplied();
  assert.equal(await errorOfPut(cluster, learner), undefined);
});
