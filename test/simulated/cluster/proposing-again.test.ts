/** A write that a lost leader can no longer commit is proposed again, and no other. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { EtcdError, errors } from "#errors";
import {
  decodeKeyValue,
  emptyPutRequest,
  emptyRangeRequest,
  encodePutRequest,
  type Message,
  MessageType,
  marshal,
} from "#wire";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";
import { RpcCaller } from "./rpc-caller.ts";

async function setUp(t: TestContext, { isBinding = true } = {}) {
  const settings = { snapshotCount: 20, snapshotCatchUpEntries: 10 };
  const cluster = new SimulatedCluster({ seed: 1, size: 3, settings });
  t.after(() => cluster.abandon());
  const { network } = cluster;
  const send = network.send.bind(network);
  let onProposal: ((message: Message, deliver: () => void) => void) | undefined;
  network.send = (from, message) => {
    if (!isBinding) message.takesBound = undefined;
    const isProposal = message.type === MessageType.PROP || message.type === MessageType.BOUND_PROP;
    if (!isProposal || onProposal === undefined) return send(from, message);
    onProposal(message, () => send(from, message));
    onProposal = undefined;
  };
  await cluster.startAll();
  const leader = await cluster.untilLeader();
  await cluster.untilApplied();
  await cluster.run(2_000);
  const [follower, other] = cluster.followers() as [ClusterNode, ClusterNode];
  return {
    ...{ cluster, leader, follower, other },
    isolateLeader: () => network.partition([[leader.host], [follower.host, other.host]]),
    /** Keeps the next proposal in the network until `deliver` is called. */
    delayProposal: () =>
      cluster.settled(
        new Promise<{ message: Message; deliver: () => void }>((resolve) => {
          onProposal = (message, deliver) => resolve({ message, deliver });
        }),
      ),
    transfer: (from: ClusterNode, to: ClusterNode) =>
      cluster.settled(
        cluster.ask<void>(from, (member, waiter) => member.cluster.moveLeader(to.id, waiter)),
      ),
    /** How often the key "k" has been written in the end. */
    writes: async (): Promise<number> => {
      network.heal();
      await cluster.run(2_000);
      await cluster.untilApplied();
      const found = other.running.kv.range({ ...emptyRangeRequest(), key: "k" });
      if (found instanceof EtcdError) throw found;
      return found.kvs.map((kv) => decodeKeyValue(kv).version)[0] ?? 0;
    },
  };
}

test("proposing again: the leader is cut off → the writes that followers sent to it succeed, once each", async (t) => {
  const { cluster, follower, other, isolateLeader, writes } = await setUp(t);
  isolateLeader();
  await cluster.settled(
    Promise.all([follower, other].map((node) => cluster.putOn(node, "k", "v"))),
  );
  assert.equal(await writes(), 2);
});

test("proposing again: a deposed leader's entry is replaced → its write succeeds when it returns", async (t) => {
  const { cluster, leader, isolateLeader, writes } = await setUp(t);
  isolateLeader();
  const put = cluster.putOn(leader, "k", "v");
  await cluster.untilLeader(leader);
  assert.equal(await writes(), 1);
  await put;
});

test("proposing again: the next leader inherits the entry → it is not proposed again", async (t) => {
  const { cluster, leader, follower, other, isolateLeader, writes } = await setUp(t);
  cluster.network.cutOneWay(leader.host, follower.host);
  const put = cluster.putOn(follower, "k", "v");
  await cluster.until(() => cluster.read(other, "k") === "v", "the commit");
  isolateLeader();
  await cluster.settled(put);
  assert.equal(await writes(), 1);
});

test("proposing again: the caller has gone meanwhile → the write is dropped", async (t) => {
  const { cluster, leader, follower, isolateLeader, writes } = await setUp(t);
  isolateLeader();
  const put = marshal(encodePutRequest, { ...emptyPutRequest(), key: "k" });
  void new RpcCaller(cluster).call(follower, "/etcdserverpb.KV/Put", put, 200);
  await cluster.untilLeader(leader);
  assert.equal(await writes(), 0);
});

for (const role of ["follows", "leads again"]) {
  test(`proposing again: the first copy arrives when its leader ${role} → it is dropped`, async (t) => {
    const { cluster, leader, follower, other, delayProposal, transfer, writes } = await setUp(t);
    const put = cluster.putOn(follower, "k", "v");
    const { deliver } = await delayProposal();
    await transfer(leader, other);
    await cluster.settled(put);
    if (role === "leads again") await transfer(other, leader);
    deliver();
    assert.equal(await writes(), 1);
  });
}

test("proposing again: the first copy reaches a leader that was downgraded → its Raft ignores it", async (t) => {
  const { cluster, leader, follower, delayProposal, writes } = await setUp(t);
  const put = cluster.putOn(follower, "k", "v");
  const { message } = await delayProposal();
  leader.crash();
  await cluster.settled(put);
  await cluster.settled(leader.start());
  await cluster.untilApplied();
  // Earlier releases give every type of message that they do not know to Raft.
  assert.equal(leader.running.core.driver.node.step(message), "malformed");
  assert.equal(await writes(), 1);
});

test("proposing again: the leader knows no binding → the outcome is unknown, and it may pass the write on", async (t) => {
  const world = await setUp(t, { isBinding: false });
  const { cluster, leader, follower, other } = world;
  const outcome = cluster.putOn(follower, "k", "v").catch((error: unknown) => error);
  const { message, deliver } = await world.delayProposal();
  assert.equal(message.type, MessageType.PROP);
  await world.transfer(leader, other);
  await cluster.settled(outcome);
  deliver();
  assert.equal(await world.writes(), 1);
  assert.equal(await outcome, errors.TimeoutDueToLeaderFail);
});

test("proposing again: the entry comes in a snapshot → the outcome is unknown, and it is written once", async (t) => {
  const { cluster, leader, follower, other, transfer, writes } = await setUp(t);
  for (const { host } of [leader, other]) cluster.network.cutOneWay(host, follower.host);
  const outcome = cluster.putOn(follower, "k", "v").catch((error: unknown) => error);
  for (let count = 0; count < 120; count += 1) {
    await cluster.settled(cluster.putOn(leader, "filler", "v".repeat(100)));
    await cluster.run(40);
  }
  await transfer(leader, other);
  cluster.network.heal();
  await cluster.until(() => cluster.read(follower, "k") === "v", "the follower to catch up");
  assert.equal(cluster.snapshotsDelivered, 1);
  assert.equal(follower.running.core.driver.proposals.underWay.length, 1, "it is still open");
  await cluster.settled(cluster.putOn(other, "filler", "of the later term"));
  assert.equal(await writes(), 1);
  assert.equal(await outcome, errors.Timeout);
});
