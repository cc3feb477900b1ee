import assert from "node:assert/strict";
import { test } from "node:test";
import type { EtcdError } from "#errors";
import { SimulatedCluster } from "./harness.ts";

// Regression: a leader skips the ReadIndex round when there is one voter, but did not check that it
// was that voter. A leader that had removed itself from a cluster of two still leads briefly, and
// served reads from its own store while the remaining member could already lead and take writes.
test("get: on a leader removed from a cluster of two → needs confirmation from the remaining voter (KV-10, CL-05)", async () => {
  const cluster = await SimulatedCluster.start({ seed: 311, size: 2 });
  const leader = await cluster.untilLeader();
  await cluster.run(6_000);
  const [other] = cluster.followers();
  assert.ok(other !== undefined);
  const member = leader.running;
  const reads: string[] = [];
  let isRemoved = false;
  // Bypass the leadership transfer that normally precedes the removal.
  member.core.cluster.changes.remove(member.id, {
    done: () => {
      isRemoved = true;
      cluster.network.cut(leader.host, other.host);
      assert.deepEqual(member.core.cluster.voters, [other.id]);
      assert.equal(member.core.raft.isLeader, true);
      member.readIndex({
        done: () => void reads.push("done"),
        refused: (error: EtcdError) => void reads.push(error.id),
      });
    },
    refused: (error: EtcdError) => assert.fail(error.id),
  });
  await cluster.until(() => isRemoved, "the removal");
  assert.equal(reads.length, 0, "not by itself");
  await cluster.run(8_000);
  assert.notEqual(reads[0], "done");
  await cluster.close();
});
