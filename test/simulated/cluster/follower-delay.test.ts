import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedCluster } from "./harness.ts";

test("replication: under steady writes, a follower that the quorum does not need keeps up too (RA-03)", async () => {
  const cluster = await SimulatedCluster.start({ seed: 91, size: 3, diskDelayMaxMs: 0 });
  const leader = await cluster.untilLeader();
  await cluster.run(300);
  for (let count = 0; count < 100; count += 1) {
    await cluster.settled(cluster.putOn(leader, "k", String(count)));
    const ends = cluster.live.map(({ running }) => running.core.raft.lastIndex);
    assert.ok(Math.max(...ends) - Math.min(...ends) <= 1, `the logs end at ${ends.join()}`);
  }
  await cluster.untilApplied();
  await cluster.close();
});
