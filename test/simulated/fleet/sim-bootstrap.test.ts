/** Faults at chosen moments of a fleet's first start. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedCluster } from "../cluster/harness.ts";
import { SimulatedHost, type World } from "./sim-host.ts";

// Regression: the candidate had not stored its first address, so its voters took it for a clone.
test("bootstrap: the candidate crashes as soon as it has votes, and returns at a new address → a cluster is created", async (t) => {
  const settings = { heartbeatMs: 200, logSegmentBytes: 65_536 };
  const cluster = new SimulatedCluster({ seed: 1, size: 0, diskDelayMaxMs: 0, settings });
  t.after(() => cluster.abandon());
  const hosts: SimulatedHost[] = [];
  const world: World = {
    ...{ cluster, hosts, settings: { size: 3, bootstrapExpect: 3, deadAfterMs: 600_000 } },
    srvRecords: () => hosts.flatMap(({ node }) => node.peerUrls),
    canReach: () => true,
    breach: (text) => cluster.invariants.breaches.push(text),
  };
  const until = async (what: string, isDone: () => boolean): Promise<void> => {
    for (const endMs = cluster.nowMs + 60_000; !isDone(); await cluster.run(1))
      assert.ok(cluster.nowMs < endMs, what);
  };
  hosts.push(...["h1", "h2", "h3"].map((name) => new SimulatedHost(world, name, "z")));
  const [candidate, ...voters] = hosts;
  for (const host of hosts) host.start();
  await until("the candidate is empty", () => candidate.agent?.report().hasData === false);
  const { diskMsMax } = candidate;
  candidate.diskMsMax = 3_600_000;
  await until("the votes", () => voters.every(({ agent }) => agent?.report().pledge !== undefined));
  candidate.crash();
  candidate.move();
  candidate.diskMsMax = diskMsMax;
  candidate.start();
  await until("a leader", () => cluster.leader() !== undefined);
});
