/**
 * Leader priorities in simulated clusters. test/process/e2e/priority.test.ts runs real processes.
 */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { errors } from "#errors";
import { AlarmAction, AlarmType } from "#wire";
import { prove, WAIT } from "../../support/fixtures/proof.ts";
import { SimulatedCluster, type ClusterOptions } from "./harness.ts";
import { metricOf } from "./metric.ts";
import type { ClusterNode } from "./node.ts";
import { observe } from "./observer.ts";

/** Starts one member for each flag value, and waits until the first leads. */
async function start(t: TestContext, flags: number[], more: Partial<ClusterOptions> = {}) {
  const settings = { heartbeatMs: 200 };
  const cluster = new SimulatedCluster({ seed: 1, size: flags.length, settings, ...more });
  t.after(() => cluster.abandon());
  cluster.nodes.forEach((node, at) => (node.leaderPriority = flags[at]));
  await cluster.startAll();
  const [m1, m2, m3] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  const leads = (node: ClusterNode, maxMs = 10_000) =>
    cluster.until(() => cluster.leader() === node, `${node.host} to lead`, maxMs);
  const stays = async (node: ClusterNode, ms: number): Promise<void> => {
    const term = node.running.raftTerm;
    await cluster.run(ms);
    assert.deepEqual([cluster.leader()?.host, node.running.raftTerm], [node.host, term]);
  };
  const set = (node: ClusterNode, priority: number | undefined) =>
    cluster.settled(m3.running.priorities.set(node.id, priority));
  if (new Set(flags).size > 1) await leads(m1);
  await cluster.run(1_000);
  return { cluster, m1, m2, m3, leads, stays, set };
}

const recordOf = (node: ClusterNode) =>
  node.running.core.state.current.machine.stored.priorities.text;

const statesOf = (node: ClusterNode) => node.running.findings(false).map(({ state }) => state);

function move(cluster: SimulatedCluster, from: ClusterNode, to: ClusterNode): Promise<void> {
  return cluster.settled(
    cluster.ask<void>(from, (member, waiter) => member.cluster.moveLeader(to.id, waiter)),
  );
}

test("priority: all are the default → nothing is stored, also by move-leader, and the leader stays", async (t) => {
  const { cluster, stays } = await start(t, [1, 1, 1]);
  const leader = await cluster.untilLeader();
  leader.running.priorities.hold();
  await cluster.settled(leader.running.priorities.release());
  await stays(leader, 5_000);
  assert.deepEqual(cluster.nodes.map(recordOf), [undefined, undefined, undefined]);
});

test("priority: changed under load on distant members → leadership follows, and no write fails", async (t) => {
  const link = { delayMinMs: 60, delayMaxMs: 75 };
  const { cluster, m1, m2, m3, leads, set } = await start(t, [2, 1, 1], { link });
  let isOver = false;
  const writers = [m1, m2, m3].map(async (node) => {
    while (!isOver) await cluster.putOn(node, node.host, "v");
  });
  for (const [at, node] of [m2, m3, m1].entries()) {
    await set(node, 3 + at);
    await leads(node);
  }
  isOver = true;
  await cluster.settled(Promise.all(writers));
  assert.equal(metricOf(m2.running, "holdfast_leader_transfers_total"), 1);
});

test("priority: the preferred member stops → the next best leads, until it is back", async (t) => {
  const { cluster, m1, m2, leads } = await start(t, [9, 5, 1, 1, 0]);
  await cluster.settled(m1.stop());
  assert.equal(cluster.leader(), m2);
  await cluster.settled(m1.start());
  await leads(m1);
});

test("priority: the preferred member restarts again and again → it is back as fast each time", async (t) => {
  const { cluster, m1, m2, m3, leads } = await start(t, [3, 2, 2]);
  for (const successor of [m2, m2, m2, m3]) {
    await move(cluster, m1, successor);
    await cluster.settled(m1.stop());
    await cluster.settled(m1.start());
    await leads(m1, 6_000);
  }
  // No member holds those restarts against it after a crash.
  m1.crash();
  await cluster.until(() => [m2, m3].includes(cluster.leader() as ClusterNode), "a new leader");
  await cluster.settled(m1.start());
  await leads(m1, 6_000);
});

test("priority: 0 leads while no other can, and not while the other has an alarm", async (t) => {
  const { cluster, m1, m2, m3, leads, stays } = await start(t, [2, 1, 0]);
  m2.crash();
  await cluster.put("only on", "m1 and m3");
  m1.crash();
  await cluster.settled(m2.start());
  await leads(m3);
  const alarm = (action: number) => {
    const request = { action, memberId: m2.id, alarm: AlarmType.NOSPACE };
    return cluster.settled(cluster.propose(m3, { kind: "alarm", alarm: request }));
  };
  await alarm(AlarmAction.ACTIVATE);
  await stays(m3, 5_000);
  await alarm(AlarmAction.DEACTIVATE);
  await leads(m2);
});

test("priority: the preferred member answers, but its disk hangs → it does not get leadership", async (t) => {
  const { cluster, m1, m2, stays, set } = await start(t, [2, 1, 1]);
  Object.defineProperty(m2.disk, "delay", { value: () => new Promise(() => undefined) });
  await cluster.put("a", "1");
  await cluster.run(2_000);
  await set(m2, 9);
  await stays(m1, 6_000);
  assert.doesNotMatch(cluster.trace.last(10_000, /m1 warn/), /could not transfer/);
});

test("priority: the preferred member is cut off again and again → it waits longer each time", async (t) => {
  const { cluster, m1, m2, leads, stays } = await start(t, [3, 2, 1]);
  const cutOff = async (): Promise<void> => {
    cluster.network.partition([["m1"], ["m2", "m3"]]);
    await leads(m2, 15_000);
    cluster.network.heal();
  };
  await cutOff();
  await leads(m1);
  await cutOff();
  await stays(m2, 5_000);
  const [found] = m2.running.findings(false);
  assert.equal(found?.state, "preferred-leader-backoff");
  assert.match(found.problem, /waits another \d+ s because it has lost leadership.* 2 times/);
  assert.deepEqual(found.commands, ["holdfast ctl member priority --release"]);
  await stays(m2, 5_000);
  await leads(m1);
});

test("priority: the preferred member cannot reach a member that the leader serves → it does not lead until it can", async (t) => {
  const { cluster, m1, m2, m3, leads, stays } = await start(t, [3, 2, 1]);
  await cluster.settled(m1.stop());
  cluster.network.cut("m1", "m3");
  await cluster.settled(m1.start());
  await stays(m2, 10_000);
  await cluster.settled(cluster.putOn(m3, "still", "served"));
  const [found] = m2.running.findings(false);
  assert.deepEqual([found?.state, found?.member], ["preferred-leader-disconnected", "m1"]);
  assert.match(found?.problem ?? "", /no connection to m3/);
  const observer = observe(cluster);
  await prove(observer, "m1 preferred-leader-disconnected", {
    remedy: () => cluster.network.heal(),
  });
  await prove(observer, "m1 preferred-leader-waiting", { remedy: WAIT });
  await leads(m1);
  assert.deepEqual(cluster.nodes.flatMap(statesOf), []);
});

test("priority: a member is down for all → that does not keep the preferred member from leading", async (t) => {
  const { m2, m3, leads, cluster, m1 } = await start(t, [2, 1, 1]);
  m3.crash();
  await cluster.settled(m1.running.priorities.set(m2.id, 9));
  await leads(m2);
});

test("priority: the leader stops, and the next best cannot reach a member → another takes over", async (t) => {
  const { cluster, m1, m3 } = await start(t, [9, 5, 3, 1, 1]);
  cluster.network.cut("m2", "m5");
  await cluster.run(2_000);
  await cluster.settled(m1.stop());
  assert.equal(cluster.leader()?.host, m3.host);
});

test("priority: a leader resigns and keeps running → it is not handed leadership again at once", async (t) => {
  const { cluster, m1, m2, leads, stays } = await start(t, [3, 2, 1]);
  await cluster.settled(m1.running.tryTransferLeadership());
  await stays(m2, 10_000);
  await cluster.settled(m1.running.priorities.release());
  await leads(m1);
});

test("priority: move-leader holds through a restart of the preferred member, until a release or an election", async (t) => {
  const { cluster, m1, m2, m3, leads, stays } = await start(t, [3, 2, 0]);
  await move(cluster, m1, m3);
  m1.running.priorities.hold();
  await cluster.settled(m1.stop());
  await cluster.settled(m1.start());
  await stays(m3, 8_000);
  assert.deepEqual(statesOf(m3), ["leader-held"]);
  await cluster.settled(m2.running.priorities.release());
  await leads(m1);
  await move(cluster, m1, m3);
  m1.running.priorities.hold();
  await cluster.until(() => m2.running.priorities.isHeld, "the hold");
  m3.kill();
  await leads(m1);
});

test("priority: the fleet agent forbids a member → the next best leads instead", async (t) => {
  const { m1, m2, m3, leads, stays, set } = await start(t, [2, 1, 1]);
  for (const { running } of [m1, m3]) running.fleet.limitPriorityTransfers((id) => id !== m2.id);
  await set(m2, 9);
  await set(m3, 5);
  await leads(m3);
  await stays(m3, 5_000);
});

test("priority: the leader stops, and the fleet agent forbids the next best → another takes over", async (t) => {
  const { cluster, m1, m2, m3 } = await start(t, [3, 2, 1]);
  m1.running.fleet.limitPriorityTransfers((id) => id !== m2.id);
  await cluster.settled(m1.stop());
  assert.equal(cluster.leader()?.host, m3.host);
});

test("priority: concurrent changes all take effect, and outlast a restart but not a new flag", async (t) => {
  const { cluster, m1, m2, m3, set } = await start(t, [2, 1, 1]);
  const priorities = () =>
    [m1, m2, m3].map(
      ({ id }) => m1.running.priorities.list().find((row) => row.id === id)?.priority,
    );
  const changes = [m1, m2, m3].map(({ running }, at) => running.priorities.set(running.id, 9 - at));
  await cluster.settled(Promise.all(changes));
  m3.leaderPriority = 0;
  for (const node of [m2, m3]) node.crash();
  await cluster.startAll();
  await cluster.run(2_000);
  assert.deepEqual(priorities(), [9, 8, 0]);
  await assert.rejects(set(m1, 1_001), /must be 0 to 1000/);
  await assert.rejects(m1.running.priorities.set(7n, 1), errors.MemberNotFound);
});

test("priority: a member's release changes → the record is written again for it; etcd gets no priority", async (t) => {
  const { cluster, m1, m2 } = await start(t, [2, 1, 1]);
  const before = recordOf(m2);
  const upgraded = { version: "9.0.0", features: [] };
  const { network } = m1.running.core;
  const releaseOf = network.releaseOf.bind(network);
  network.releaseOf = (id) => (id === m2.id ? upgraded : releaseOf(id));
  await cluster.until(() => recordOf(m2) !== before, "a new revision", 5_000);

  upgraded.version = "";
  await assert.rejects(m1.running.priorities.set(m2.id, 0), /m2 runs etcd, which has no leader/);
});

test("priority: an etcd member, whose snapshots lack the record, ceases to lead → the record is written again", async (t) => {
  const { cluster, m1, m2, m3 } = await start(t, [2, 1, 1]);
  const { negotiation } = m2.running.core;
  const releaseOf = negotiation.releaseOf.bind(negotiation);
  negotiation.releaseOf = (id) => (id === m1.id ? { version: "", features: [] } : releaseOf(id));
  await cluster.run(2_000);
  const before = recordOf(m2);
  await move(cluster, m1, m3);
  await cluster.until(() => recordOf(m3) !== before, "a new revision", 2_000);
});
