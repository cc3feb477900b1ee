/** Whole members: the messages that a read on a follower takes, also just after its restart. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { type Message, MessageType } from "#wire";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

const { HEARTBEAT, READ_INDEX, READ_INDEX_RESP } = MessageType;

async function setUp(t: TestContext, settings = {}) {
  const cluster = new SimulatedCluster({ seed: 1, size: 3, settings });
  t.after(() => cluster.abandon());
  const send = cluster.network.send.bind(cluster.network);
  const sent: { message: Message; repeat: () => void }[] = [];
  // The network drops what a dead process sends, so a repeat leaves from the current one.
  const endpoints = new Map();
  cluster.network.send = (from, message) => {
    endpoints.set(from.host, from);
    sent.push({ message, repeat: () => send(endpoints.get(from.host), message) });
    send(from, message);
  };
  await cluster.startAll();
  await cluster.put("a", "1");
  await cluster.run(2_000);
  const follower = cluster.followers()[0] as ClusterNode;
  sent.length = 0;
  assert.equal(await cluster.settled(cluster.getOn(follower, "a")), "1");
  const ofType = (type: number) => sent.filter(({ message }) => message.type === type);
  return { cluster, follower, ofType };
}

test("get on a follower of three → one request, one response and no round of heartbeats", async (t) => {
  const { ofType } = await setUp(t);
  const rounds = ofType(HEARTBEAT).filter(({ message }) => message.context.length > 0);
  assert.deepEqual([ofType(READ_INDEX).length, ofType(READ_INDEX_RESP).length, rounds], [1, 1, []]);
});

test("read request from an earlier boot epoch, as of a rolled-back disk → no response", async (t) => {
  const { cluster, follower, ofType } = await setUp(t);
  const [request] = ofType(READ_INDEX);
  const responsesToRepeat = async (): Promise<number> => {
    const before = ofType(READ_INDEX_RESP).length;
    request?.repeat();
    await cluster.run(50);
    return ofType(READ_INDEX_RESP).length - before;
  };
  assert.equal(await responsesToRepeat(), 1);
  follower.kill();
  await cluster.settled(follower.start());
  await cluster.run(1_000);
  assert.equal(await responsesToRepeat(), 0);
});

test("restarted follower → knows its leader before its first tick, whenever it starts", async (t) => {
  const { cluster, follower } = await setUp(t, { heartbeatMs: 1_000, electionTimeoutMs: 5_000 });
  for (const downMs of [100, 300, 500, 700]) {
    follower.kill();
    await cluster.run(downMs);
    await cluster.settled(follower.start());
    await cluster.until(() => follower.running.leader !== 0n, "a leader", 200);
  }
});
