import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { Follower, Workload } from "./clients.ts";
import { SimulatedCluster } from "./harness.ts";

test("watch: on every member, across leader changes → every event arrives once and in order", async () => {
  const cluster = await SimulatedCluster.start({ seed: 81, size: 3 });
  await cluster.untilLeader();
  const workload = new Workload(cluster);
  const followers = cluster.nodes.map((node) => {
    const follower = new Follower(cluster, "k", "l");
    follower.follow(node);
    return follower;
  });
  workload.start(3, { keys: 4, restMaxMs: 30, prng: new Prng(1) });
  for (let turn = 0; turn < 3; turn += 1) {
    const leader = await cluster.untilLeader();
    cluster.network.partition([[leader.host], cluster.followers().map(({ host }) => host)]);
    await cluster.run(4_000);
    cluster.network.heal();
    await cluster.run(1_000);
  }
  await workload.finish();
  await cluster.untilApplied();
  await cluster.run(1_000);
  for (const follower of followers) {
    follower.check(workload.acknowledged);
    assert.equal(follower.moves, 1, "it was never broken off");
    assert.deepEqual(
      follower.events.map(({ modRevision }) => modRevision),
      followers[0]?.events.map(({ modRevision }) => modRevision),
    );
  }
  await cluster.close();
});

test("watch: on a member that installs a snapshot → continues without missing an event", async () => {
  const cluster = await SimulatedCluster.start({
    seed: 82,
    size: 3,
    settings: { snapshotCount: 20, snapshotCatchUpEntries: 5 },
  });
  await cluster.untilLeader();
  const [late] = cluster.followers();
  assert.ok(late !== undefined);
  const follower = new Follower(cluster, "k", "l");
  follower.follow(late);
  const workload = new Workload(cluster);
  const rest = cluster.nodes.filter((node) => node !== late);
  cluster.network.partition([[late.host], rest.map(({ host }) => host)]);
  for (let number = 0; number < 150; number += 1) {
    const [node] = rest;
    assert.ok(node !== undefined);
    await cluster.settled(workload.write(node, `k${number % 7}`, String(number)));
    if (number % 30 === 0) await cluster.run(1_000);
  }
  await cluster.run(2_000);
  cluster.network.heal();
  await cluster.untilApplied();
  await cluster.run(2_000);
  assert.ok(cluster.snapshotsDelivered > 0);
  follower.check(workload.acknowledged);
  assert.equal(follower.events.length, 150);
  await cluster.close();
});

// Regression: the watch stayed open with a cursor one revision too far, and missed an event.
test("watch: created on a member whose revision has diverged → ends with the repair, and resumes without a gap", async () => {
  const cluster = await SimulatedCluster.start({ seed: 83, size: 3 });
  const leader = await cluster.untilLeader();
  const [wrong] = cluster.followers();
  assert.ok(wrong !== undefined);
  const workload = new Workload(cluster);
  await cluster.settled(workload.write(leader, "other", "right"));
  await cluster.untilApplied();
  wrong.misapply("twice");
  await cluster.settled(workload.write(leader, "other", "applied twice"));
  const isAhead = () => wrong.running.currentRevision > leader.running.currentRevision;
  await cluster.until(isAhead, "the divergence");
  const follower = new Follower(cluster, "k", "l");
  follower.follow(wrong);
  await cluster.until(() => wrong.running.isQuarantined, "the quarantine");
  await cluster.settled(workload.write(leader, "k", "at the revision that was skipped"));
  await cluster.until(() => !wrong.running.isQuarantined, "the repair");
  if (!follower.isFollowing) follower.follow(wrong);
  await cluster.run(1_000);
  follower.check(workload.acknowledged);
  assert.deepEqual([follower.events.length, follower.moves], [1, 2]);
  await cluster.close();
});
