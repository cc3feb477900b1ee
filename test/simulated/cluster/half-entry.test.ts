/**
 * Regression: a transaction put a key and then read a corrupt record, so its entry was partly
 * applied. That part was committed under the previous index. After a restart the whole entry was
 * applied on top of it, which left the member's revision one ahead of its peers'.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { emptyPutRequest, emptyRangeRequest } from "#wire";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

async function writeAndRead(cluster: SimulatedCluster, node: ClusterNode): Promise<void> {
  const put = { ...emptyPutRequest(), key: "new", value: Buffer.from("1") };
  const success = [
    { kind: "put" as const, put },
    { kind: "range" as const, range: { ...emptyRangeRequest(), key: "old" } },
  ];
  const txn = { compare: [], success, failure: [] };
  await cluster.settled(cluster.propose(node, { kind: "txn", txn }).catch(() => undefined));
}

test("apply: a transaction hits a corrupt record midway → no partial effects are on disk when it is replayed", async () => {
  const cluster = await SimulatedCluster.start({ seed: 31, size: 3 });
  const node = await cluster.untilLeader();
  await cluster.settled(cluster.putOn(node, "old", "1"));
  // Wait until the key is on disk and no longer in memory.
  await cluster.run(10_000);
  const { currentRevision } = node.running;
  node.mayFail = true;
  node.corruptStore(cluster.prng);
  await writeAndRead(cluster, node);
  // Flush pending writes, as the periodic commit would.
  await cluster.settled(node.running.core.state.current.pacer.flush());
  node.crash();
  // The disk can be read again.
  node.repairStore();
  await cluster.settled(node.start());
  await cluster.untilApplied();
  for (const { running } of cluster.live) {
    // One revision for the transaction, and one for the key that `untilApplied` writes.
    assert.equal(running.currentRevision, currentRevision + 2);
  }
  await cluster.sameHash();
  await cluster.close();
});
