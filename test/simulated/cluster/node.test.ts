/** Tests of the simulated host itself: a crash while a new store is being created. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedCluster } from "./harness.ts";

const STORAGE_FILE = "/data/member.etcd/member/store/simulated-storage";

for (const [what, left] of [
  ["empty", ""],
  ["of the right size and unwritten", "\0"],
] as const) {
  test(`ClusterNode: a crash leaves a new store's file ${what} → the simulated host opens an empty store instead of its original one`, async () => {
    const cluster = await SimulatedCluster.start({ seed: 910, size: 3 });
    await cluster.put("key", "value");
    const node = cluster.followers()[0]!;
    node.mayFail = true;
    node.crash();
    node.disk.place(STORAGE_FILE, Buffer.from(left));
    await cluster.settled(node.start());
    const restart = cluster.trace.last(1, new RegExp(`${node.host} info: recovered`));
    assert.match(restart, /"store-index":0,/);
    assert.equal((await node.disk.readFile(STORAGE_FILE)).toString(), "1");
    await cluster.untilApplied();
    assert.equal(cluster.read(node, "key"), "value");
    await cluster.close();
  });
}
