/** The TIME_TRAVEL alarm of a replaced member must end, whatever happens to its replacement. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedCluster } from "./harness.ts";

test("replacement: the member is wiped again just as it has rejoined, and the leader restarts → no alarm stays", async () => {
  const cluster = await SimulatedCluster.start({ seed: 932, size: 3 });
  const leader = await cluster.untilLeader();
  await cluster.run(1_000);
  const [node] = cluster.followers();
  const { id } = node;
  const hasRejoinedAfter = (oldId) => () => {
    const rows = cluster.leader()?.running.members() ?? [];
    return rows.filter((row) => row.id !== oldId && !row.isLearner && row.name).length === 3;
  };
  node.wipe();
  await cluster.settled(node.start());
  await cluster.until(hasRejoinedAfter(id), "the first repair");
  const secondId = node.id;
  node.wipe();
  leader.kill();
  await cluster.settled(leader.start());
  await cluster.untilLeader();
  await cluster.settled(node.start());
  await cluster.until(hasRejoinedAfter(secondId), "the second repair");
  await cluster.run(10_000);
  await cluster.put("key", "v");
  assert.deepEqual(leader.running.alarms(), []);
  await cluster.close();
});

test("replacement: an operator removes the new learner → the alarm ends, but not before", async () => {
  const cluster = await SimulatedCluster.start({ seed: 933, size: 3 });
  const leader = await cluster.untilLeader();
  await cluster.run(1_000);
  const [node] = cluster.followers();
  const { id } = node;
  const learner = () => leader.running.members().find(({ isLearner }) => isLearner);
  const alarmed = () => leader.running.alarms().map(({ memberId }) => memberId);
  node.wipe();
  await cluster.settled(node.start());
  await cluster.until(() => learner() !== undefined, "the new learner");
  node.crash();
  cluster.forget(node);
  await cluster.run(10_000);
  assert.deepEqual(alarmed(), [id]);
  await cluster.settled(
    cluster.ask(leader, (member, waiter) => member.cluster.remove(learner().id, waiter)),
  );
  await cluster.until(() => alarmed().length === 0, "the end of the alarm");
  await cluster.close();
});
