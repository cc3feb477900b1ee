/** Reproduces defects that docs/known-issues.md lists. When one is fixed, its test must change. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedCluster } from "./harness.ts";

test("known issue: a member loses its disk while it still has --join-incarnation → it elects a survivor that lacks a write", async () => {
  const cluster = await SimulatedCluster.start({ seed: 930, size: 3 });
  const leader = await cluster.untilLeader();
  await cluster.run(1_000);
  const [behind, flagged] = cluster.followers();
  const flags = { joinIncarnation: leader.running.incarnation };
  await cluster.settled(flagged.stop());
  await cluster.settled(flagged.start(flags));
  await cluster.settled(behind.stop());
  await cluster.put("last", "v");
  leader.crash();
  flagged.wipe();
  flagged.wasRolledBack = true;
  flagged.listedUrls = cluster.nodes.flatMap((node) => node.peerUrls);
  cluster.invariants.mayFork = true;
  await cluster.settled(behind.start());
  await cluster.run(3_000);
  await cluster.settled(flagged.start(flags));
  assert.equal((await cluster.untilLeader()).host, behind.host);
  await cluster.close();
});
