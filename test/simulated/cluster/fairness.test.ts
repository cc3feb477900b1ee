import assert from "node:assert/strict";
import { test } from "node:test";
import type { ApplyResponse } from "#apply";
import { internalRequester, requesterOf } from "#scheduler";
import { emptyPutRequest } from "#wire";
import { PROBE_MS } from "../../../src/cluster/member/core/replication/proposal-window.ts";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

const FLOODER = "10.0.0.1:1";
const FLOOD_PUTS = 200;
/** The smallest proposal window holds about 30 of these. */
const FLOOD_VALUE_BYTES = 16 * 1024;

/** Proposes as the API does, through the scheduler. Resolves to the put's revision. */
async function put(cluster: SimulatedCluster, node: ClusterNode, address: string, bytes: number) {
  const requester = requesterOf({ address, isTls: false });
  const request = { ...emptyPutRequest(), key: address, value: Buffer.alloc(bytes) };
  const response = await cluster.ask<ApplyResponse>(node, (member, waiter) =>
    member.scheduler.submit(requester, bytes, {
      run: () => member.propose({ kind: "put", put: request }, waiter, undefined, requester),
      refuse: assert.fail,
    }),
  );
  return response.kind === "put" ? response.put.revision : 0;
}

/** Lets every member see a light client beside a heavy one. */
async function showContention(cluster: SimulatedCluster): Promise<void> {
  for (const { running } of cluster.live) {
    running.scheduler.observe(internalRequester("heavy"), 1_000_000);
    running.scheduler.observe(internalRequester("light"), 10);
  }
  await cluster.run(250);
}

test("fairness: a modest put overtakes a flood, whichever members the two use", async () => {
  const cluster = await SimulatedCluster.start({ seed: 45, size: 3 });
  const leader = await cluster.untilLeader();
  const [follower] = cluster.followers() as [ClusterNode];
  for (const [floodOn, modestOn, modest] of [
    [leader, leader, FLOODER],
    [leader, follower, "10.0.0.2:1"],
    [follower, leader, "10.0.0.2:1"],
    [follower, follower, "10.0.0.1:2"],
  ] as const) {
    // Simulated disks take no longer for more bytes, so each flood opens the window. Let it close.
    await cluster.run(PROBE_MS);
    await cluster.settled(put(cluster, floodOn, FLOODER, 10));
    await showContention(cluster);
    const flood = Array.from({ length: FLOOD_PUTS }, () =>
      put(cluster, floodOn, FLOODER, FLOOD_VALUE_BYTES),
    );
    const first = await cluster.settled(flood[0] as Promise<number>);
    const ahead = (await cluster.settled(put(cluster, modestOn, modest, 10))) - first;
    const revisions = await cluster.settled(Promise.all(flood));
    assert.deepEqual(
      revisions,
      revisions.toSorted((a, b) => a - b),
      "the flood keeps its order",
    );
    assert.ok(ahead < FLOOD_PUTS / 2, `${ahead} puts on ${floodOn.host} went before ${modest}`);
  }
  assert.equal(leader.running.scheduler.isContended, true);
  await cluster.run(3_000);
  assert.equal(leader.running.scheduler.isContended, false, "contention ends on an idle member");
  await cluster.untilApplied();
  await cluster.sameHash();
  await cluster.close();
});
