/**
 * Situations that an etcd cluster gets wrong, as reported by the etcd-grove project
 * (docs/compatibility.md).
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { WatchRecorder } from "#fakes";
import type { MemberSettings } from "#member";
import { DowngradeRequestSchema, encodeMessage } from "#wire";
import { texts, watchOf } from "../../support/fixtures/watch-hub.ts";
import { SimulatedCluster } from "./harness.ts";
import { NodeCall } from "./node-call.ts";
import type { ClusterNode } from "./node.ts";

interface Scene {
  readonly cluster: SimulatedCluster;
  readonly leader: ClusterNode;
  readonly follower: ClusterNode;
}

async function start(seed: number, own: Partial<MemberSettings> = {}): Promise<Scene> {
  const settings = { snapshotCount: 20, snapshotCatchUpEntries: 5, ...own };
  const cluster = await SimulatedCluster.start({ seed, size: 3, settings });
  const leader = await cluster.untilLeader();
  return { cluster, leader, follower: cluster.followers()[0] as ClusterNode };
}

function cutOff({ cluster, follower }: Scene): void {
  const others = cluster.nodes.filter((node) => node !== follower);
  cluster.network.partition([[follower.host], others.map(({ host }) => host)]);
}

/** Writes until the follower that is cut off needs a snapshot, and lets it install one. */
async function catchUpBySnapshot({ cluster, leader, follower }: Scene): Promise<void> {
  for (let count = 0; count < 120; count += 1) {
    await cluster.settled(cluster.putOn(leader, "filler", ""));
    if (count % 30 === 0) await cluster.run(1_000);
  }
  await cluster.run(2_000);
  cluster.network.heal();
  const { currentRevision } = leader.running;
  await cluster.until(() => follower.running.currentRevision === currentRevision, "the snapshot");
  assert.ok(cluster.snapshotsDelivered > 0);
}

function compact({ cluster, leader }: Scene, revision: number): Promise<unknown> {
  const compaction = { revision, physical: false };
  return cluster.settled(cluster.propose(leader, { kind: "compaction", compaction }));
}

test("snapshot: nothing is written after it → the follower reports its index, and takes writes", async () => {
  const scene = await start(1);
  const { cluster, leader, follower } = scene;
  cutOff(scene);
  await catchUpBySnapshot(scene);
  await cluster.run(100);
  assert.equal(
    follower.running.status().raftAppliedIndex,
    leader.running.status().raftAppliedIndex,
  );
  await cluster.settled(cluster.putOn(follower, "k", "v"));
  await cluster.close();
});

test("snapshot: replaces a store that was over its quota → the follower takes writes", async () => {
  const scene = await start(2, { quotaBytes: 256 * 1024 });
  const { cluster, leader, follower } = scene;
  await cluster.put("large", "x".repeat(150_000));
  await cluster.run(1_000);
  cutOff(scene);
  await compact(scene, await cluster.settled(cluster.putOn(leader, "large", "")));
  await cluster.run(1_000);
  await cluster.settled(leader.running.maintenance.defragment());
  await catchUpBySnapshot(scene);
  await cluster.settled(cluster.putOn(follower, "k", "x".repeat(150_000)));
  assert.deepEqual(follower.running.alarms(), []);
  await cluster.close();
});

test("snapshot: compacted at the revision that an idle watch has reached → the watch continues", async () => {
  const scene = await start(3);
  const { cluster, leader, follower } = scene;
  const recorder = new WatchRecorder();
  const stream = follower.running.kv.openWatchStream(recorder);
  stream.create(watchOf({ key: "idle" }));
  for (let count = 0; count < 5; count += 1) await cluster.put("other", "");
  await cluster.run(1_000);
  const reached = follower.running.currentRevision;
  cutOff(scene);
  await compact(scene, reached);
  await catchUpBySnapshot(scene);
  const revision = await cluster.settled(cluster.putOn(leader, "idle", "v"));
  await cluster.run(1_000);
  assert.deepEqual(texts(recorder.take()).slice(1), [`0:${revision} put idle=v@${revision}`]);
  await cluster.close();
});

test("snapshot: arrives while a physical compaction is awaited → the wait ends", async () => {
  const scene = await start(4, { compactStepRecords: 1, compactRestMs: 60_000 });
  const { cluster, follower } = scene;
  for (let count = 0; count < 5; count += 1) await cluster.put("k", "");
  await compact(scene, 4);
  await compact(scene, 6);
  await cluster.run(500);
  let isOver = false;
  const end = (): void => void (isOver = true);
  follower.running.maintenance.compactionFinished().then(end, end);
  cutOff(scene);
  await cluster.run(500);
  assert.equal(isOver, false);
  await catchUpBySnapshot(scene);
  await cluster.until(() => isOver, "the end of the wait", 5_000);
  await cluster.close();
});

test("member attributes: published for a member that does not exist → no member stops", async () => {
  const { cluster, leader } = await start(5);
  const attributes = { name: "nobody", clientUrls: ["http://nobody:2379"] };
  const operation = { kind: "memberAttributesSet", memberId: 99n, attributes } as const;
  await cluster.settled(Promise.allSettled([cluster.propose(leader, operation)]));
  await cluster.untilApplied();
  assert.deepEqual(
    cluster.live.map(({ running }) => running.members().length),
    [3, 3, 3],
  );
  await cluster.close();
});

test("downgrade cancel: on a member without a quorum → fails, and the downgrade goes on", async () => {
  const scene = await start(6);
  const { cluster, leader, follower } = scene;
  const cancel = (node: ClusterNode): Promise<string> => {
    const ended = new Promise<string>((onEnd) => {
      const events = { onMessage: () => true, onEnd };
      const call = new NodeCall(node, "/etcdserverpb.Maintenance/Downgrade", {}, events);
      call.send(encodeMessage(DowngradeRequestSchema, { action: 2 }));
    });
    return cluster.settled(ended);
  };
  const enable = { kind: "downgradeInfoSet", enabled: true, version: "3.6.0" } as const;
  await cluster.settled(cluster.propose(leader, enable));
  await cluster.untilApplied();
  cutOff(scene);
  assert.match(await cancel(follower), /request timed out/);
  assert.equal(leader.running.downgrade.enabled, true);
  assert.equal(await cancel(leader), "");
  assert.equal(leader.running.downgrade.enabled, false);
  assert.equal(await cancel(leader), "", "a repeated request succeeds");
  await cluster.close();
});
