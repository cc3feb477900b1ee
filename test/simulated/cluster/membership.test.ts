import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { errors } from "#errors";
import type { MembershipChange } from "#member";
import { IndexCheckpointer } from "../../../src/cluster/member/core/store/index-checkpointer.ts";
import { EndpointNetwork } from "../../support/fakes/simulated-network.ts";
import { Workload } from "./clients.ts";
import { SimulatedCluster, type ClusterOptions } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

/** A cluster under client load. */
async function busy(
  options: Partial<ClusterOptions> & { seed: number },
): Promise<{ cluster: SimulatedCluster; workload: Workload }> {
  const cluster = await SimulatedCluster.start({ size: 3, ...options });
  await cluster.untilLeader();
  // A membership change requires members that have been connected for a while (CL-02).
  await cluster.run(6_000);
  const workload = new Workload(cluster);
  workload.start(3, { keys: 4, restMaxMs: 40, prng: new Prng(options.seed) });
  return { cluster, workload };
}

async function allWell(
  cluster: SimulatedCluster,
  workload: Workload,
  nodes: readonly ClusterNode[] = cluster.live,
): Promise<void> {
  await workload.finish();
  await cluster.untilApplied(nodes);
  workload.check(nodes);
  await cluster.sameHash(nodes);
  await cluster.close();
}

test("member add: three members grow to five under load → all have the same state (CL-01, CL-02)", async () => {
  const { cluster, workload } = await busy({ seed: 101 });
  for (const name of ["m4", "m5"]) {
    const node = await cluster.join(name);
    await cluster.settled(node.running.published);
    assert.equal(node.running.isLearner, false);
    await cluster.run(6_000);
  }
  for (const { running } of cluster.nodes) assert.equal(running.members().length, 5);
  await allWell(cluster, workload);
});

test("member add: one member grows to three under load → no acknowledged write is lost", async () => {
  const { cluster, workload } = await busy({ seed: 102, size: 1 });
  for (const name of ["m2", "m3"]) {
    const node = await cluster.join(name);
    await cluster.settled(node.running.published);
    await cluster.run(6_000);
  }
  await allWell(cluster, workload);
});

test("member add: before the new member starts → only the leader saves a checkpoint of its in-memory key index", async (t) => {
  const cluster = await SimulatedCluster.start({
    seed: 2,
    size: 3,
    settings: { strictReconfig: false },
  });
  const leader = await cluster.untilLeader();
  const refresh = t.mock.method(IndexCheckpointer.prototype, "refresh");
  const { peerUrls } = cluster.addHost("m4");
  await cluster.settled(
    cluster.ask<MembershipChange>(leader, (member, waiter) =>
      member.cluster.add(peerUrls, true, waiter),
    ),
  );
  await cluster.run(1_000);
  assert.equal(refresh.mock.callCount(), 1);
  await cluster.close();
});

test("learner: does not vote, is promoted once it has caught up, then counts toward the quorum (CL-03, CL-08)", async () => {
  const { cluster, workload } = await busy({
    seed: 103,
    settings: { snapshotCount: 20, snapshotCatchUpEntries: 5 },
  });
  const learner = await cluster.join("m4", { isLearner: true });
  await cluster.settled(learner.running.published);
  assert.equal(learner.running.isLearner, true);
  const second = cluster.addHost("m5");
  const add = cluster.ask<MembershipChange>(cluster.node(1), (member, waiter) =>
    member.cluster.add(second.peerUrls, true, waiter),
  );
  assert.equal(await cluster.refusal(add), errors.TooManyLearners);
  await cluster.promote(learner.id);
  await cluster.until(() => !learner.running.isLearner, "it to vote");
  const promote = cluster.ask<MembershipChange>(cluster.node(1), (member, waiter) =>
    member.cluster.promote(learner.id, waiter),
  );
  assert.equal(await cluster.refusal(promote), errors.MemberNotLearner);
  // Three of four are a majority, two are not.
  cluster.node(1).crash();
  await cluster.untilLeader();
  await cluster.put("three", "of four");
  cluster.node(2).crash();
  await cluster.run(5_000);
  assert.equal(cluster.leader(), undefined);
  await cluster.settled(Promise.all([cluster.node(1).start(), cluster.node(2).start()]));
  const nodes = cluster.nodes.filter((node) => node !== second);
  await allWell(cluster, workload, nodes);
});

test("learner: cut off with the leader → its acknowledgements commit nothing", async () => {
  const { cluster, workload } = await busy({ seed: 104 });
  const learner = await cluster.join("m4", { isLearner: true });
  await cluster.settled(learner.running.published);
  const leader = await cluster.untilLeader();
  const majority = cluster.nodes.filter((node) => node !== leader && node !== learner);
  cluster.network.partition([[leader.host, learner.host], majority.map(({ host }) => host)]);
  await cluster.refusal(cluster.putOn(leader, "minority", "lost"));
  await cluster.settled(cluster.putOn(majority[0] as ClusterNode, "majority", "kept"));
  cluster.network.heal();
  assert.equal(await cluster.get("minority"), undefined);
  await allWell(cluster, workload);
});

test("learner: one that lags is refused promotion, and can be removed while it is down (CL-08)", async () => {
  const { cluster, workload } = await busy({ seed: 104 });
  const learner = await cluster.join("m4", { isLearner: true });
  const { id } = learner;
  await cluster.run(1_000);
  learner.crash();
  await cluster.run(20_000);
  const promote = cluster.ask<MembershipChange>(await cluster.untilLeader(), (member, waiter) =>
    member.cluster.promote(id, waiter),
  );
  assert.equal(await cluster.refusal(promote), errors.MemberLearnerNotReady);
  await cluster.remove(id);
  await allWell(cluster, workload);
});

test("member remove: a follower under load → it learns of its removal, and the others continue (CL-05, PE-20)", async () => {
  const { cluster, workload } = await busy({ seed: 105 });
  await cluster.untilLeader();
  const [follower] = cluster.followers();
  assert.ok(follower !== undefined);
  await cluster.remove(follower.id);
  await cluster.until(() => follower.wasRemoved, "it to be told");
  const rest = cluster.nodes.filter((node) => node !== follower);
  const areTwo = () => rest.every(({ running }) => running.members().length === 2);
  await cluster.until(areTwo, "the others to know");
  await allWell(cluster, workload, rest);
});

test("member remove: a partitioned member → learns of its removal when it reconnects (PE-20)", async () => {
  const { cluster, workload } = await busy({ seed: 106 });
  await cluster.untilLeader();
  const [follower] = cluster.followers();
  assert.ok(follower !== undefined);
  const rest = cluster.nodes.filter((node) => node !== follower);
  cluster.network.partition([[follower.host], rest.map(({ host }) => host)]);
  await cluster.run(10_000);
  await workload.finish();
  const leader = await cluster.untilLeader();
  const remove = cluster.ask<MembershipChange>(leader, (member, waiter) =>
    member.cluster.remove(follower.id, waiter),
  );
  await cluster.settled(remove);
  await cluster.run(2_000);
  assert.equal(follower.wasRemoved, false);
  cluster.network.heal();
  await cluster.until(() => follower.wasRemoved, "it to be told");
  await allWell(cluster, workload, rest);
});

test("member remove: the leader → it learns of its removal, and another member leads", async () => {
  const { cluster, workload } = await busy({ seed: 107 });
  const leader = await cluster.untilLeader();
  await cluster.remove(leader.id);
  await cluster.until(() => leader.wasRemoved, "it to be told");
  const rest = cluster.nodes.filter((node) => node !== leader);
  await cluster.untilLeader(leader);
  await allWell(cluster, workload, rest);
});

test("member: all three replaced, one by one, under load → nothing lost", async () => {
  const { cluster, workload } = await busy({
    seed: 108,
    settings: { snapshotCount: 30, snapshotCatchUpEntries: 10 },
  });
  for (let number = 1; number <= 3; number += 1) {
    const node = await cluster.join(`m${number + 3}`, { isLearner: true });
    await cluster.settled(node.running.published);
    await cluster.promote(node.id);
    await cluster.run(6_000);
    const old = cluster.node(number);
    await cluster.remove(old.id);
    await cluster.until(() => old.wasRemoved, "it to be told");
    await cluster.run(6_000);
  }
  const rest = cluster.nodes.slice(3);
  for (const { running } of rest) assert.equal(running.members().length, 3);
  await allWell(cluster, workload, rest);
});

/** Regression: the old leader forwarded the request back to its sender, which took it for local. */
test("member add: queued at a leader that transfers leadership to the requester → completes promptly (CL-01)", async () => {
  const settings = { strictReconfig: false, learnersMax: 2 };
  const cluster = await SimulatedCluster.start({ seed: 2, size: 3, settings });
  const leader = await cluster.untilLeader();
  const next = cluster.followers()[0] as ClusterNode;
  await cluster.run(1_000);
  const added = [leader, next].map((node, at) =>
    cluster.ask<MembershipChange>(node, (member, waiter) =>
      member.cluster.add([`http://learner${at}:2380`], true, waiter),
    ),
  );
  await cluster.settled(
    cluster.ask<void>(leader, (member, waiter) => member.cluster.moveLeader(next.id, waiter)),
  );
  assert.equal(cluster.leader(), next);
  await cluster.settled(Promise.all(added), 1_000);
  await cluster.close();
});

test("member update: a member gets new peer URLs → its peers reach it there (CL-06)", async () => {
  const { cluster, workload } = await busy({ seed: 109 });
  const node = cluster.node(3);
  const { id } = node;
  await cluster.settled(node.stop());
  node.peerUrls = ["http://m3:12380"];
  await cluster.changed((at) =>
    cluster.ask(at, (member, waiter) => member.cluster.update(id, node.peerUrls, waiter)),
  );
  await cluster.settled(node.start());
  await cluster.untilApplied();
  assert.deepEqual(node.running.members().find((row) => row.id === id)?.peerUrls, node.peerUrls);
  await allWell(cluster, workload);
});

test("member add: a peer has had other URLs → the new member never dials those", async (t) => {
  const { cluster, workload } = await busy({ seed: 110 });
  const node = cluster.node(3);
  const { id, peerUrls: former } = node;
  await cluster.settled(node.stop());
  node.peerUrls = ["http://m3:12380"];
  await cluster.changed((at) =>
    cluster.ask(at, (member, waiter) => member.cluster.update(id, node.peerUrls, waiter)),
  );
  await cluster.settled(node.start());
  await cluster.run(6_000);
  const add = t.mock.method(EndpointNetwork.prototype, "add");
  await cluster.settled((await cluster.join("m4")).running.published);
  const dialed = add.mock.calls.flatMap((call) => call.arguments[1]);
  assert.ok(dialed.includes(node.peerUrls[0]) && !dialed.includes(former[0]), dialed.join());
  await allWell(cluster, workload);
});
