/**
 * A transaction put a pair, and then read a record that had rotted: the entry was applied in part.
 * That part came to the disk under the index before it, and when the member had started again the
 * whole entry came on top: its revisions were one ahead of everybody's.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { emptyPutRequest, emptyRangeRequest } from "../../src/wire/index.ts";
import { Cluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

async function writeAndRead(cluster: Cluster, node: ClusterNode): Promise<void> {
  const put = { ...emptyPutRequest(), key: "new", value: Buffer.from("1") };
  const success = [
    { kind: "put" as const, put },
    { kind: "range" as const, range: { ...emptyRangeRequest(), key: "old" } },
  ];
  const txn = { compare: [], success, failure: [] };
  await cluster.settled(cluster.propose(node, { kind: "txn", txn }).catch(() => undefined));
}

test("damage in the middle of a transaction → nothing of it is on the disk when it is applied again", async () => {
  const cluster = await Cluster.start({ seed: 31, size: 3 });
  const node = await cluster.untilLeader();
  await cluster.settled(cluster.putOn(node, "old", "1"));
  // It is on the disk, and out of memory.
  await cluster.run(10_000);
  const { currentRevision } = node.running;
  node.mayFail = true;
  node.rotStore(cluster.prng);
  await writeAndRead(cluster, node);
  // As is done now and then, whatever waits.
  await cluster.settled(node.running.parts.state.current.pacer.flush());
  node.crash();
  // The disk can be read again.
  node.mendStore();
  await cluster.settled(node.start());
  await cluster.untilEven();
  for (const { running } of cluster.live) {
    // The transaction, and what `untilEven` puts.
    assert.equal(running.currentRevision, currentRevision + 2);
  }
  await cluster.sameHash();
  await cluster.close();
});
