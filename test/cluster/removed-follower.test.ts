import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import { Cluster, refusalOf } from "./harness.ts";

// Regression: requests that a follower had forwarded when it was removed got no response, because a
// removed member receives no later entries. Its clients waited out the 3 s shutdown grace period
// and the process took 5 s to exit, on every `member replace` of a member with traffic.
test("put: in flight on a follower that is removed → fails with Stopped (CL-05)", async () => {
  const cluster = await Cluster.start({ seed: 312, size: 3 });
  const leader = await cluster.untilLeader();
  await cluster.run(6_000);
  const [follower] = cluster.followers();
  assert.ok(follower !== undefined);
  cluster.network.cutOneWay(follower.host, leader.host);
  const refusal = refusalOf(cluster.putOn(follower, "k", "v"));
  await cluster.remove(follower.id);
  assert.equal(await cluster.settled(refusal), errors.Stopped);
  await cluster.close();
});
