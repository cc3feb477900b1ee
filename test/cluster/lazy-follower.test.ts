import assert from "node:assert/strict";
import { test } from "node:test";
import { Follower } from "./clients.ts";
import { Cluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

/** The largest lag of any follower, in entries, while one client writes to the leader nonstop. */
async function entriesBehindMax(cluster: Cluster, leader: ClusterNode): Promise<number> {
  // Wait for heartbeat responses, in which followers report whether clients read from them.
  await cluster.run(300);
  let behindMax = 0;
  for (let count = 0; count < 100; count += 1) {
    await cluster.settled(cluster.putOn(leader, "k", String(count)));
    const ends = cluster.live.map(({ running }) => running.parts.driver.lastIndex);
    behindMax = Math.max(behindMax, Math.max(...ends) - Math.min(...ends));
  }
  return behindMax;
}

test("lazy replication: the leader delays entries to a follower only while no client reads or watches on that follower (RA-03)", async () => {
  const cluster = await Cluster.start({ seed: 91, size: 3, diskDelayMaxMs: 0 });
  const leader = await cluster.untilLeader();
  const unread = await entriesBehindMax(cluster, leader);

  for (const node of cluster.followers()) cluster.read(node, "k");
  const read = await entriesBehindMax(cluster, leader);
  assert.ok(2 * read < unread, `${read} entries behind when read, ${unread} when not`);

  await cluster.run(1_000);
  assert.ok((await entriesBehindMax(cluster, leader)) > 2 * read, "the reads are long ago");

  for (const node of cluster.followers()) new Follower(cluster, "k", "l").follow(node);
  const watched = await entriesBehindMax(cluster, leader);
  assert.ok(2 * watched < unread, `${watched} entries behind when watched, ${unread} when not`);
  await cluster.untilApplied();
  await cluster.close();
});

/** Socket writes between members for each put, beyond those of an idle cluster. */
async function sendsPerPut(cluster: Cluster, pauseMs: number): Promise<number> {
  const sends = new Set<string>();
  cluster.onSent = (from, to) => sends.add(`${from} ${to} ${cluster.nowMs}`);
  const startMs = cluster.nowMs;
  for (let count = 0; count < 60; count += 1) {
    await cluster.settled(cluster.putOn(cluster.live[count % 3] as ClusterNode, "k", "v"));
    await cluster.run(pauseMs);
  }
  const heartbeats = (cluster.nowMs - startMs) / cluster.settings.heartbeatMs;
  return (sends.size - 4 * heartbeats) / 60;
}

test("lazy replication: single puts on each member in turn → the third member's acknowledgement costs no write", async () => {
  const cluster = await Cluster.start({ seed: 92, size: 3, diskDelayMaxMs: 0 });
  await cluster.untilLeader();
  await cluster.run(1_000);
  for (const pauseMs of [6, 230]) {
    // Two appends, one acknowledgement, the commit index, and two of three puts are forwarded.
    const sends = await sendsPerPut(cluster, pauseMs);
    assert.ok(sends < 5, `${sends} writes for each put, with pauses of ${pauseMs} ms`);
  }
  await cluster.close();
});

test("lazy replication: leadership moves to a follower that owes an acknowledgement, without waiting for a heartbeat", async () => {
  const settings = { heartbeatMs: 1_000, electionTimeoutMs: 10_000 };
  const cluster = await Cluster.start({ seed: 93, size: 3, diskDelayMaxMs: 0, settings });
  for (const pauseMs of [0, 5]) {
    const leader = await cluster.untilLeader();
    const { driver } = leader.running.parts;
    await cluster.run(2_100);
    await cluster.settled(cluster.putOn(leader, "k", "v"));
    await cluster.run(pauseMs);
    const late = cluster
      .followers()
      .find(({ id }) => driver.progressOf(id)?.match !== driver.lastIndex);
    assert.ok(late !== undefined);
    const startMs = cluster.nowMs;
    await cluster.settled(
      cluster.ask<void>(leader, (member, waiter) => member.cluster.moveLeader(late.id, waiter)),
    );
    assert.ok(cluster.nowMs - startMs < 20, `it took ${cluster.nowMs - startMs} ms`);
  }
  await cluster.close();
});
