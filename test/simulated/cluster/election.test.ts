import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import { SimulatedCluster } from "./harness.ts";

test("election: three initial members → all agree on one leader and one member list (RA-01, RA-06)", async () => {
  const cluster = await SimulatedCluster.start({ seed: 1, size: 3 });
  const leader = await cluster.untilLeader();
  await cluster.untilApplied();
  for (const { running } of cluster.nodes) {
    assert.equal(running.leader, leader.id);
    assert.equal(running.members().length, 3);
    assert.equal(running.clusterVersion, "3.7.0");
    assert.deepEqual(
      running
        .members()
        .map(({ name }) => name)
        .sort(),
      ["m1", "m2", "m3"],
    );
  }
  assert.deepEqual(
    cluster.nodes.map(({ id }) => id),
    cluster.nodes.map((node) => cluster.bootstrapId(node)),
  );
  await cluster.close();
});

test("election: the leader's host crashes → another member leads, and the old leader follows it after a restart", async () => {
  const cluster = await SimulatedCluster.start({ seed: 2, size: 3 });
  const first = await cluster.untilLeader();
  await cluster.put("a", "1");
  first.crash();
  const beganMs = cluster.nowMs;
  const second = await cluster.untilLeader(first);
  assert.ok(cluster.nowMs - beganMs < 3_000, "after about an election timeout");
  await cluster.put("a", "2");
  await cluster.settled(first.start());
  await cluster.untilApplied();
  assert.equal(first.running.leader, second.id);
  assert.equal(cluster.read(first, "a"), "2");
  await cluster.sameHash();
  await cluster.close();
});

test("election: the leader's process dies but its host is up → a new leader well before the election timeout", async () => {
  const cluster = await SimulatedCluster.start({ seed: 3, size: 3 });
  const first = await cluster.untilLeader();
  await cluster.put("a", "1");
  first.kill();
  const beganMs = cluster.nowMs;
  await cluster.untilLeader(first);
  assert.ok(cluster.nowMs - beganMs < 500, "well before the election timeout");
  await cluster.close();
});

/**
 * Regression: every 100 ms each candidate started a new campaign while its votes were still in
 * flight, which took seven to eleven terms and up to three seconds without a leader.
 */
test("election: the leader's process is gone, members are 60 ms apart → a leader soon, in few terms", async () => {
  const link = { delayMinMs: 30, delayMaxMs: 31 };
  for (const seed of [1, 2, 3, 4, 5]) {
    const cluster = await SimulatedCluster.start({ seed, size: 3, link });
    const leader = await cluster.untilLeader();
    await cluster.run(5_000);
    const term = leader.running.raftTerm;
    const sinceMs = cluster.nowMs;
    leader.kill();
    const next = await cluster.untilLeader(leader);
    const tookMs = Math.round(cluster.nowMs - sinceMs);
    const terms = next.running.raftTerm - term;
    assert.ok(tookMs < 1_500 && terms <= 4, `${tookMs} ms, ${terms} terms, seed ${seed}`);
    await cluster.close();
  }
});

test("election: the leader stops gracefully → it transfers leadership first, and a follower's puts continue (FR-13)", async () => {
  const cluster = await SimulatedCluster.start({ seed: 4, size: 3 });
  const first = await cluster.untilLeader();
  const [follower] = cluster.followers();
  assert.ok(follower !== undefined);
  let longestMs = 0;
  let isOver = false;
  const writing = (async (): Promise<void> => {
    while (!isOver) {
      const beganMs = cluster.nowMs;
      await cluster.putOn(follower, "a", String(beganMs));
      longestMs = Math.max(longestMs, cluster.nowMs - beganMs);
    }
  })();
  await cluster.run(100);
  await cluster.settled(first.stop());
  const beganMs = cluster.nowMs;
  await cluster.untilLeader(first);
  assert.ok(cluster.nowMs - beganMs < 50, "there is a leader when the process ends");
  isOver = true;
  await cluster.settled(writing);
  assert.ok(longestMs < 50, `a put took ${longestMs} ms`);
  await cluster.close();
});

/** Regression: a put during a leadership transfer was refused, yet applied a moment later. */
test("election: members 60 ms apart, the leader is stopped → no put of a follower is refused (FR-13)", async () => {
  const link = { delayMinMs: 60, delayMaxMs: 61 };
  for (let offsetMs = 0; offsetMs < 300; offsetMs += 20) {
    const cluster = await SimulatedCluster.start({ seed: 5, size: 3, link });
    const first = await cluster.untilLeader();
    const [follower] = cluster.followers();
    assert.ok(follower !== undefined);
    const stopped = first.stop();
    await cluster.run(offsetMs);
    await cluster.settled(cluster.putOn(follower, "a", "1"));
    await cluster.settled(stopped);
    await cluster.close();
  }
});

/** Regression: once per election timeout the leader saw no active peer, and just exited. */
test("election: a leader 60 ms from its peers is stopped at any moment → it transfers leadership first", async () => {
  const link = { delayMinMs: 30, delayMaxMs: 31 };
  for (let offsetMs = 0; offsetMs < 1_000; offsetMs += 50) {
    const cluster = await SimulatedCluster.start({ seed: 5, size: 3, link });
    const first = await cluster.untilLeader();
    await cluster.run(3_000 + offsetMs);
    const { id } = first.running;
    const { raft } = first.running.core;
    await cluster.settled(first.stop());
    assert.notEqual(raft.leader, id, `after ${offsetMs} ms`);
    await cluster.close();
  }
});

test("election: an isolated leader → steps down, and follows without a new term once reconnected", async () => {
  const cluster = await SimulatedCluster.start({ seed: 5, size: 3 });
  const first = await cluster.untilLeader();
  const others = cluster.nodes.filter((node) => node !== first);
  cluster.network.partition([[first.host], others.map(({ host }) => host)]);
  const second = await cluster.untilLeader(first);
  await cluster.until(() => first.running.leader === 0n, "the old leader to step down");
  await cluster.run(20_000);
  const term = second.running.raftTerm;
  cluster.network.heal();
  await cluster.until(() => first.running.leader === second.id, "the old leader to follow");
  assert.equal(second.running.raftTerm, term, "pre-vote: who could not win disturbs nobody");
  await cluster.close();
});

test("election: a follower that cannot receive from the leader → does not disrupt it (FR-14)", async () => {
  const cluster = await SimulatedCluster.start({ seed: 6, size: 3 });
  const leader = await cluster.untilLeader();
  const [deaf] = cluster.followers();
  assert.ok(deaf !== undefined);
  const term = leader.running.raftTerm;
  cluster.network.cutOneWay(leader.host, deaf.host);
  await cluster.run(20_000);
  assert.equal(leader.running.raftTerm, term);
  assert.equal(leader.running.leader, leader.id);
  await cluster.close();
});

test("move leader: to a follower → it leads; sent to a follower, or with an unknown target → refused (MA-08)", async () => {
  const cluster = await SimulatedCluster.start({ seed: 7, size: 3 });
  const leader = await cluster.untilLeader();
  const [follower, other] = cluster.followers();
  assert.ok(follower !== undefined && other !== undefined);
  const move = (at: typeof leader, target: bigint) =>
    cluster.ask<void>(at, (member, waiter) => member.cluster.moveLeader(target, waiter));
  assert.equal(await cluster.refusal(move(follower, other.id)), errors.NotLeader);
  assert.equal(await cluster.refusal(move(leader, 99n)), errors.BadLeaderTransferee);
  await cluster.settled(move(leader, follower.id), 1_000);
  assert.equal((await cluster.untilLeader()).host, follower.host);
  await cluster.put("a", "1");
  await cluster.close();
});

test("election: all members crash and restart → acknowledged writes survive", async () => {
  const cluster = await SimulatedCluster.start({ seed: 8, size: 3 });
  for (let number = 0; number < 30; number += 1) await cluster.put(`k${number}`, "v");
  for (const node of cluster.nodes) node.crash();
  await cluster.startAll();
  await cluster.untilApplied();
  for (const node of cluster.nodes) {
    for (let number = 0; number < 30; number += 1) {
      assert.equal(cluster.read(node, `k${number}`), "v");
    }
    assert.equal(node.running.members().length, 3);
  }
  await cluster.sameHash();
  await cluster.close();
});

test("election: a leader with a pending write is stopped after its peers → it waits only until the deadline (FR-13)", async () => {
  const cluster = await SimulatedCluster.start({ seed: 4, size: 3 });
  const leader = await cluster.untilLeader();
  await cluster.settled(Promise.all(cluster.followers().map((one) => one.stop())));
  const refused = assert.rejects(cluster.putOn(leader, "a", "1"));
  await cluster.run(10);
  const { running } = leader;
  const beganMs = cluster.nowMs;
  await cluster.settled(running.close(running.core.clock.monotonicMs() + 200));
  const tookMs = cluster.nowMs - beganMs;
  assert.ok(tookMs >= 190 && tookMs < 1_000, `the stop took ${tookMs} ms`);
  await refused;
  await cluster.close();
});
