/**
 * Regression: a sole voter served linearizable reads from its applied state. Its learner was
 * promoted and applied the promotion first, because the leader's store lagged (as with large
 * values). It then acknowledged a write that the leader had committed alone but not yet applied,
 * and the leader's next read missed that write.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedCluster } from "./harness.ts";

test("read: a learner is promoted while the only voter's store is behind, and acknowledges a write → the leader's next read finds it (KV-10)", async () => {
  const cluster = await SimulatedCluster.start({ seed: 11, size: 1 });
  const leader = await cluster.untilLeader();
  const learner = await cluster.join("other", { isLearner: true });
  await cluster.settled(cluster.putOn(leader, "x", "old"));
  await cluster.untilApplied();
  const { raft, state } = leader.running.core;
  const local = state.current;
  const base = raft.applied;
  // Simulate a store backlog above the limit from index `heldFrom` on.
  let heldFrom = Number.POSITIVE_INFINITY;
  Object.defineProperty(local.backend, "overlayBytes", {
    get: () => (raft.applied >= heldFrom ? 2 ** 30 : 0),
  });
  // These puts form one batch, which is being written to the log when the store falls behind.
  for (let number = 0; number < 1_000; number += 1) void cluster.putOn(leader, `k${number}`, "v");
  await cluster.quiesce();
  assert.equal(raft.applied, base);
  heldFrom = base;
  await cluster.run(20);
  void cluster.ask(leader, (member, waiter) => member.cluster.promote(learner.id, waiter));
  await cluster.run(50);
  assert.equal(learner.running.isLearner, false, "by its own log it votes, and serves clients");
  const written = cluster.putOn(learner, "x", "new");
  await cluster.run(20);
  // Let the leader apply up to entry `base + 512`, where its store falls behind again.
  heldFrom = base + 512;
  leader.running.runner.loop.storeCaughtUp();
  await cluster.settled(written, 5_000);
  const read = cluster.getOn(leader, "x");
  await cluster.run(20);
  heldFrom = Number.POSITIVE_INFINITY;
  leader.running.runner.loop.storeCaughtUp();
  assert.equal(await cluster.settled(read), "new");
  await cluster.close();
});
