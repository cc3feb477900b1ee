/** Faults at chosen moments of a fleet's first start. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { startThreeHosts } from "./sim-three-hosts.ts";

// Regression: the candidate had not stored its first address, so its voters took it for a clone.
test("bootstrap: the candidate crashes as soon as it has votes, and returns at a new address → a cluster is created", async (t) => {
  const { cluster, hosts } = startThreeHosts(1);
  t.after(() => cluster.abandon());
  const until = async (what: string, isDone: () => boolean): Promise<void> => {
    for (const endMs = cluster.nowMs + 60_000; !isDone(); await cluster.run(1))
      assert.ok(cluster.nowMs < endMs, what);
  };
  const [candidate, ...voters] = hosts;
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
