import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import { Workload } from "./clients.ts";
import { SimulatedCluster, refusalOf } from "./harness.ts";
import { ProcessGone } from "./node.ts";

const TIMEOUTS: readonly unknown[] = [
  errors.Timeout,
  errors.TimeoutDueToLeaderFail,
  errors.TimeoutDueToConnectionLost,
];

test("put: sent to a follower → forwarded to the leader, and answered by the follower (RA-11)", async () => {
  const cluster = await SimulatedCluster.start({ seed: 21, size: 3 });
  await cluster.untilLeader();
  for (const node of cluster.followers()) {
    const revision = await cluster.settled(cluster.putOn(node, "a", node.host));
    assert.equal(node.running.currentRevision, revision);
    assert.equal(cluster.read(node, "a"), node.host);
  }
  await cluster.untilApplied();
  await cluster.sameHash();
  await cluster.close();
});

test("put: many at once on all members → each gets its own revision, and all members have the same hash", async () => {
  const cluster = await SimulatedCluster.start({ seed: 22, size: 3 });
  await cluster.untilLeader();
  const puts = Array.from({ length: 300 }, (_, number) =>
    cluster.putOn(cluster.node((number % 3) + 1), `k${number % 50}`, String(number)),
  );
  const revisions = await cluster.settled(Promise.all(puts));
  assert.equal(new Set(revisions).size, 300);
  await cluster.untilApplied();
  await cluster.sameHash();
  await cluster.close();
});

test("put: the leader crashes with writes in flight → acknowledged writes survive, and the history is linearizable", async () => {
  for (let seed = 23; seed < 33; seed += 1) {
    const cluster = await SimulatedCluster.start({ seed, size: 3, diskDelayMaxMs: 2 });
    const leader = await cluster.untilLeader();
    const workload = new Workload(cluster);
    for (let number = 0; number < 60; number += 1) {
      void workload.write(cluster.node((number % 3) + 1), `k${number % 5}`, String(number));
      if (number % 7 === 0) await cluster.run(cluster.prng.below(3));
    }
    leader.crash();
    await cluster.untilLeader(leader);
    await cluster.settled(leader.start());
    await cluster.untilApplied();
    workload.check();
    await cluster.sameHash();
    await cluster.close();
  }
});

test("put: on a minority → writes and linearizable reads fail without effect (FR-08, KV-10)", async () => {
  const cluster = await SimulatedCluster.start({ seed: 41, size: 3 });
  const leader = await cluster.untilLeader();
  await cluster.put("a", "before");
  const rest = cluster.followers();
  cluster.network.partition([[leader.host], rest.map(({ host }) => host)]);
  const refused = [cluster.putOn(leader, "a", "minority"), cluster.getOn(leader, "a")];
  const beganMs = cluster.nowMs;
  const errorsSeen = await cluster.settled(Promise.all(refused.map(refusalOf)));
  assert.ok(cluster.nowMs - beganMs <= 7_200, "within the request timeout");
  for (const error of errorsSeen) {
    assert.ok([...TIMEOUTS, errors.LeaderChanged].includes(error), error.message);
  }
  const late = [cluster.putOn(leader, "a", "no leader"), cluster.getOn(leader, "a")];
  const [put, get] = await cluster.settled(Promise.all(late.map(refusalOf)));
  assert.equal(put, errors.DeadlineExceeded);
  assert.ok([...TIMEOUTS, errors.NoLeader].includes(get), get?.message);
  assert.equal(cluster.read(leader, "a"), "before", "a serializable read is answered");
  const second = await cluster.untilLeader(leader);
  await cluster.settled(cluster.putOn(second, "b", "majority"));
  cluster.network.heal();
  await cluster.untilApplied();
  assert.equal(cluster.read(leader, "a"), "before");
  assert.equal(cluster.read(leader, "b"), "majority");
  await cluster.sameHash();
  await cluster.close();
});

test("put: no leader until the deadline → DeadlineExceeded, and it is never applied (FR-08)", async () => {
  // etcd's Go client retries a write on DeadlineExceeded, so with etcd its writes survived a 12 s
  // loss of quorum. Regression: Holdfast returned "request timed out", and the writes failed.
  const cluster = await SimulatedCluster.start({ seed: 46, size: 3 });
  const last = await cluster.untilLeader();
  const rest = cluster.followers();
  for (const node of rest) node.crash();
  await cluster.until(() => last.running.leader === 0n, "a leader that steps down");
  const refused = refusalOf(cluster.putOn(last, "a", "no leader"));
  assert.equal(await cluster.settled(refused), errors.DeadlineExceeded);
  for (const node of rest) await cluster.settled(node.start());
  await cluster.untilApplied();
  assert.equal(cluster.read(last, "a"), undefined);
  await cluster.close();
});

test("get: on a deposed leader that does not know it yet → never returns stale data (KV-10)", async () => {
  const cluster = await SimulatedCluster.start({ seed: 42, size: 3 });
  const old = await cluster.untilLeader();
  await cluster.put("a", "old");
  // The old leader still hears the others, which no longer hear it.
  for (const { host } of cluster.followers()) cluster.network.cutOneWay(old.host, host);
  // It still considers itself the leader, but no majority can confirm that.
  const unconfirmed = cluster.getOn(old, "a");
  unconfirmed.catch(() => undefined);
  const ask = () =>
    cluster.getOn(old, "a").then(
      (value) => assert.equal(value, "new"),
      () => undefined,
    );
  const second = await cluster.untilLeader(old);
  await cluster.settled(cluster.putOn(second, "a", "new"));
  const asked = [ask()];
  for (let number = 0; number < 20; number += 1) {
    await cluster.run(100);
    asked.push(ask());
  }
  await cluster.settled(Promise.all(asked));
  await cluster.refusal(unconfirmed);
  cluster.network.heal();
  await cluster.until(() => old.running.leader === second.id, "the old leader to follow");
  assert.equal(await cluster.settled(cluster.getOn(old, "a")), "new");
  await cluster.close();
});

test("get: a leader that is paused, replaced and resumed → sees what was written meanwhile", async () => {
  for (let seed = 43; seed < 53; seed += 1) {
    const cluster = await SimulatedCluster.start({ seed, size: 3 });
    const old = await cluster.untilLeader();
    await cluster.put("a", "old");
    const { process } = old;
    process.pause();
    const asked = cluster.getOn(old, "a");
    const second = await cluster.untilLeader(old);
    await cluster.settled(cluster.putOn(second, "a", "new"));
    process.resume();
    const late = cluster.getOn(old, "a");
    assert.equal(await cluster.settled(late), "new");
    await cluster.settled(asked);
    await cluster.close();
  }
});

test("put: pending when the process ends → it fails, and a retry on another member succeeds", async () => {
  const cluster = await SimulatedCluster.start({ seed: 61, size: 3 });
  const leader = await cluster.untilLeader();
  const lost = cluster.putOn(leader, "a", "1");
  leader.crash();
  await assert.rejects(cluster.settled(lost), ProcessGone);
  await cluster.put("a", "2");
  assert.equal(await cluster.get("a"), "2");
  await cluster.close();
});

test("--force-new-cluster: the only survivor of three → leads alone, with all its data", async () => {
  const cluster = await SimulatedCluster.start({ seed: 62, size: 3 });
  await cluster.put("a", "1");
  await cluster.untilApplied();
  for (const node of cluster.nodes) node.crash();
  const node = cluster.node(2);
  await cluster.settled(node.start({ forceNewCluster: true }));
  await cluster.until(() => node.running.leader === node.id, "it to lead alone");
  assert.equal(cluster.read(node, "a"), "1");
  assert.deepEqual(
    node.running.members().map(({ id }) => id),
    [node.id],
  );
  await cluster.settled(cluster.putOn(node, "a", "2"));
  node.crash();
  await cluster.settled(node.start());
  await cluster.until(() => node.running.leader === node.id, "it to lead after a restart");
  assert.equal(await cluster.get("a"), "2");
  await cluster.close();
});

test("Cluster: simulating an idle second takes less than 50 ms of CPU time", async () => {
  const cluster = await SimulatedCluster.start({ seed: 63, size: 3 });
  await cluster.untilLeader();
  const began = process.threadCpuUsage();
  await cluster.run(60_000);
  const cpuMs = process.threadCpuUsage(began).user / 1_000;
  assert.ok(cpuMs / 60 < 50, `${(cpuMs / 60).toFixed(1)} ms a simulated second`);
  await cluster.close();
});

/**
 * Regression: the leader applied 600 000 deletions before it sent the commit index, and was silent
 * for two seconds. Another member was elected, and did the same.
 */
test("writes: a range is deleted → all members apply it at the same time", async () => {
  const cluster = await SimulatedCluster.start({ seed: 31, size: 3 });
  const leader = await cluster.untilLeader();
  await cluster.settled(cluster.putOn(leader, "a", "1"));
  await cluster.run(1_000);
  const { applied } = leader.running.core.raft;
  const { node } = leader.running.core.driver;
  const wasUnsent: boolean[] = [];
  leader.running.onBatchApplied(() => wasUnsent.push(node.hasUnsharedCommit));
  const deleteRange = { key: "a", rangeEnd: "b", prevKv: false };
  const deleted = cluster.propose(leader, { kind: "deleteRange", deleteRange });
  await cluster.until(() => leader.running.core.raft.applied > applied, "the leader to apply it");
  assert.deepEqual(wasUnsent, [false], "a put's commit index is sent only after it is applied");
  await cluster.run(1);
  for (const { running } of cluster.followers()) assert.ok(running.core.raft.applied > applied);
  await cluster.settled(deleted);
  await cluster.close();
});
