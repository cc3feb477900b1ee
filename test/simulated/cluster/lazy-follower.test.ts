import assert from "node:assert/strict";
import { test } from "node:test";
import { Follower } from "./clients.ts";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

/** The largest lag of any follower, in entries, while one client writes to the leader nonstop. */
async function entriesBehindMax(cluster: SimulatedCluster, leader: ClusterNode): Promise<number> {
  // Wait for heartbeat responses, in which followers report whether clients read from them.
  await cluster.run(300);
  let behindMax = 0;
  for (let count = 0; count < 100; count += 1) {
    await cluster.settled(cluster.putOn(leader, "k", String(count)));
    const ends = cluster.live.map(({ running }) => running.core.raft.lastIndex);
    behindMax = Math.max(behindMax, Math.max(...ends) - Math.min(...ends));
  }
  return behindMax;
}

test("lazy replication: the leader delays entries to a follower only while no client reads or watches on that follower (RA-03)", async () => {
  const cluster = await SimulatedCluster.start({ seed: 91, size: 3, diskDelayMaxMs: 0 });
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
