/** New watches of a client that has seen a revision which their source does not have yet. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { putOf } from "../../support/model/fixture.ts";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";
import { RpcEndpoint } from "./rpc-endpoint.ts";

const KEY = {
  key: "k",
  rangeEnd: "",
  wantsPrevious: false,
  wantsProgress: false,
  filter: "none",
} as const;

test("watch: created on a member that is behind a forwarded write → no progress below its creation", async (t) => {
  const cluster = await SimulatedCluster.start({ seed: 1, size: 3 });
  t.after(() => cluster.abandon());
  const leader = await cluster.untilLeader();
  const [behind, other] = cluster.followers() as [ClusterNode, ClusterNode];
  const endpoint = new RpcEndpoint(cluster, behind);
  const { peerCalls } = behind.running;
  cluster.network.cutOneWay(leader.host, behind.host);
  await cluster.until(() => peerCalls.forwardsTo !== undefined, "forwarding");
  await cluster.settled(endpoint.call(putOf("other", "v"), 1_000));
  cluster.network.cutOneWay(other.host, behind.host);
  await cluster.until(() => peerCalls.forwardsTo === undefined, "the end of forwarding");

  const seen: string[] = [];
  const watch = endpoint.watch(
    { ...KEY, startRevision: 1 },
    {
      created: (revision) => seen.push(`created ${revision}`),
      response: ({ revision }) => seen.push(`progress ${revision}`),
      ended: () => seen.push("ended"),
    },
  );
  watch.requestProgress();
  await cluster.until(() => seen.length > 0, "the watch");
  cluster.network.heal();
  await cluster.until(() => seen.length > 1, "its progress");
  assert.deepEqual(seen, ["created 2", "progress 2"]);
});
