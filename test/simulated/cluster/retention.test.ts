import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { emptyPutRequest } from "#wire";
import { Follower } from "./clients.ts";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc") as () => void;

/** Puts a value that is a small view of a large buffer, as of a socket's. */
async function putView(cluster: SimulatedCluster, node: ClusterNode, key: string) {
  const value = Buffer.alloc(4_000_000, "v").subarray(0, 100);
  const put = { ...emptyPutRequest(), key, value };
  await cluster.settled(cluster.propose(node, { kind: "put", put }));
  return new WeakRef(value.buffer);
}

test("member: a small value arrives in a large buffer → log, store and watches do not keep that buffer alive", async () => {
  const cluster = await SimulatedCluster.start({ seed: 5, size: 3 });
  await cluster.untilLeader();
  const watchers = cluster.nodes.map((node) => {
    const watcher = new Follower(cluster, "k", "l");
    watcher.follow(node);
    return watcher;
  });
  const buffers = [];
  for (const node of cluster.nodes)
    for (const key of ["k-watched", "unwatched"]) buffers.push(await putView(cluster, node, key));
  await cluster.untilApplied();
  await cluster.run(1_000);
  // A WeakRef keeps its target until the current task ends.
  await setImmediate();
  collectGarbage();
  assert.deepEqual(
    buffers.map((buffer) => buffer.deref()?.byteLength),
    buffers.map(() => undefined),
  );
  assert.deepEqual(
    watchers.map(({ events }) => events.length),
    [3, 3, 3],
  );
  await cluster.close();
});
