import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import { SimulatedCluster, refusalOf } from "./harness.ts";

// Regression: requests that a follower had forwarded when it was removed got no response, because a
// removed member receives no later entries. Its clients waited out the 3 s shutdown grace period
// and the process took 5 s to exit, on every `member replace` of a member with traffic.
test("put: in flight on a follower that is removed → fails with Stopped (CL-05)", async () => {
  const cluster = await SimulatedCluster.start({ seed: 312, size: 3 });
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

for (const role of ["follower", "leader"]) {
  test(`put: on a ${role} that is being removed → it succeeds, or has no effect`, async () => {
    const cluster = await SimulatedCluster.start({ seed: 313, size: 3, diskDelayMaxMs: 10 });
    const leader = await cluster.untilLeader();
    await cluster.run(6_000);
    const [asked, follower] = cluster.followers();
    const leaving = role === "leader" ? leader : follower;
    const puts: Promise<boolean>[] = [];
    const write = async (): Promise<void> => {
      puts.push(cluster.putOn(leaving, `k${puts.length}`, "v").then(Boolean, () => false));
      await cluster.run(1);
    };
    while (puts.length < 50) await write();
    const { id } = leaving;
    const removal = cluster.ask(asked, (member, waiter) => member.cluster.remove(id, waiter));
    while (puts.length < 500 && leaving.member !== undefined) await write();
    await cluster.settled(removal);
    const outcomes = await cluster.settled(Promise.all(puts));
    await cluster.settled(cluster.putOn(asked, "last", "v"), 200);
    const stored = outcomes.map((_, at) => cluster.read(asked, `k${at}`) !== undefined);
    assert.deepEqual(outcomes, stored);
    assert.ok(outcomes.indexOf(false) >= 50);
    await cluster.close();
  });
}

test("put: held for a removal that never comes → it succeeds", async () => {
  const cluster = await SimulatedCluster.start({ seed: 314, size: 3 });
  const leader = await cluster.untilLeader();
  const [follower] = cluster.followers();
  await cluster.settled(leader.running.fleet.prepareRemoval(follower.id));
  const put = cluster.putOn(follower, "k", "v");
  await cluster.run(100);
  assert.equal(cluster.read(leader, "k"), undefined);
  await cluster.settled(put);
  await cluster.close();
});
