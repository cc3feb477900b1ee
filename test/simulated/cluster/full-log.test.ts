/**
 * A member that cannot apply entries stops accepting them once its in-memory log is full.
 * Regression: it then waited forever for its log to reach the index of the store that it was sent.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

const VALUE = "v".repeat(1_000);
const SMALL = { logCacheBytes: 20_000, logMemoryBytes: 100_000 };

async function writes(
  cluster: SimulatedCluster,
  leader: ClusterNode,
  count: number,
): Promise<void> {
  for (let at = 0; at < count; at += 1) {
    await cluster.settled(cluster.putOn(leader, `k${at % 50}`, VALUE));
    if (at % 100 === 0) await cluster.run(600);
  }
}

test("full log: the store is lost, and the log since the last snapshot exceeds memory → the member gets a peer's store", async () => {
  const settings = {
    ...SMALL,
    ...{ snapshotCount: 400, snapshotCatchUpEntries: 200, logSegmentBytes: 100_000, walsMax: 1 },
  };
  const cluster = await SimulatedCluster.start({ seed: 952, size: 3, settings });
  const leader = await cluster.untilLeader();
  const lost = cluster.followers()[0] as ClusterNode;
  await writes(cluster, leader, 900);
  lost.mayFail = true;
  lost.crash();
  await lost.disk.remove("/data/member.etcd/member/store");
  await cluster.settled(lost.start());
  await cluster.until(() => !lost.running.isQuarantined, "the end of the quarantine");
  await cluster.untilApplied();
  await cluster.sameHash();
  await cluster.close();
});

test("full log: the leader transfers leadership and crashes while it sends a snapshot → the other two members recover", async () => {
  const cluster = await SimulatedCluster.start({ seed: 951, size: 3, settings: SMALL });
  const leader = await cluster.untilLeader();
  const [wrong, third] = cluster.followers() as [ClusterNode, ClusterNode];
  for (let at = 0; at < 20; at += 1) await cluster.put(`k${at}`, "v");
  wrong.misapply("wrongValue");
  await cluster.settled(cluster.putOn(leader, "mark", "x"));
  await cluster.until(() => wrong.running.isQuarantined, "the quarantine");
  const isFar = { delayMinMs: 300, delayMaxMs: 300 };
  cluster.network.setConditions(leader.host, wrong.host, isFar);
  await writes(cluster, leader, 300);
  const moved = cluster.ask<void>(leader, (member, waiter) =>
    member.cluster.moveLeader(third.id, waiter),
  );
  await cluster.settled(moved);
  cluster.network.resetConditions(leader.host, wrong.host);
  await cluster.run(100);
  leader.crash();
  await cluster.until(() => !wrong.running.isQuarantined, "the end of the quarantine");
  await cluster.settled(cluster.putOn(third, "after", "v"));
  await cluster.close();
});

test("full log: a member quarantined for a hardware fault → stays quarantined, and still counts for the quorum", async () => {
  const settings = { ...SMALL, snapshotCount: 100, snapshotCatchUpEntries: 50 };
  const cluster = await SimulatedCluster.start({ seed: 901, size: 3, settings });
  const leader = await cluster.untilLeader();
  const [wrong, third] = cluster.followers() as [ClusterNode, ClusterNode];
  for (let round = 1; round <= 4; round += 1) {
    wrong.misapply("wrongValue");
    await cluster.settled(cluster.putOn(leader, "mark", `round ${round}`));
    await cluster.until(() => wrong.running.isQuarantined, "the quarantine");
    if (round < 4) await cluster.until(() => !wrong.running.isQuarantined, "the end of it");
  }
  await writes(cluster, leader, 2_000);
  await cluster.run(60_000);
  assert.equal(wrong.running.isQuarantined, true, "it serves nobody");
  third.crash();
  await cluster.settled(cluster.putOn(leader, "after", "v"));
  assert.equal(wrong.running.isQuarantined, true);
  await cluster.close();
});
