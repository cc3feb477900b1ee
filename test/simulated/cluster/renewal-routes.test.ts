/** Renewals on a follower that exchanges Raft messages with its leader, but cannot dial it. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { errors } from "#errors";
import { sleep } from "#io";
import { MessageType } from "#wire";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

const LEASE = -7n;
const TTL_SECONDS = 3;

async function setUp(t: TestContext, dialFailsAfterMs: number) {
  const cluster = await SimulatedCluster.start({ seed: 1, size: 3 });
  t.after(() => cluster.abandon());
  const leader = await cluster.untilLeader();
  const [follower] = cluster.followers() as [ClusterNode];
  const leaseGrant = { id: LEASE, ttlSeconds: TTL_SECONDS };
  await cluster.settled(cluster.propose(leader, { kind: "leaseGrant", leaseGrant }));
  await cluster.put("held", "v", LEASE);
  const { network } = follower.running.core;
  const { mock: dials } = t.mock.method(network, "keepAlive", async () => {
    await sleep(follower.process, dialFailsAfterMs);
    throw new Error("cannot reach the member");
  });
  const messages = { count: 0, toLose: 0 };
  const send = network.send.bind(network);
  network.send = (message) => {
    if (message.type !== MessageType.RENEW || ++messages.count > messages.toLose) send(message);
  };
  const renew = (id = LEASE): Promise<number> =>
    cluster.ask<number>(follower, (member, waiter) => member.leases.keepAlive(id, waiter));
  return { cluster, leader, dials, messages, renew };
}

for (const [what, failsAfterMs] of [
  ["hang", 7_000],
  ["are refused", 0],
] as const) {
  test(`renewal: a follower's dials ${what} → its lease stays, and it returns to HTTP afterwards (LE-04)`, async (t) => {
    const { cluster, leader, dials, messages, renew } = await setUp(t, failsAfterMs);
    const keepAlive = async (): Promise<void> => {
      for (let second = 0; second < 10; second += 1) {
        assert.equal(await cluster.settled(renew(), 400), TTL_SECONDS);
        await cluster.run(1_000);
      }
    };
    await keepAlive();
    assert.equal(await cluster.settled(renew(8n)), 0, "an unknown lease");
    dials.restore();
    await keepAlive();
    const { count } = messages;
    await keepAlive();
    assert.equal(messages.count, count);
    assert.equal(cluster.read(leader, "held"), "v");
  });
}

test("renewal: many on a follower that cannot dial → one message, and no further dials", async (t) => {
  const { cluster, dials, messages, renew } = await setUp(t, 7_000);
  await cluster.settled(renew());
  await cluster.settled(Promise.all(Array.from({ length: 500 }, () => renew())), 50);
  assert.deepEqual([messages.count, dials.callCount()], [2, 1]);
});

test("renewal: its message is lost → repeated; the leader ignores all → times out", async (t) => {
  const { cluster, messages, renew } = await setUp(t, 7_000);
  messages.toLose = 1;
  assert.equal(await cluster.settled(renew(), 1_500), TTL_SECONDS);
  messages.toLose = Number.POSITIVE_INFINITY;
  assert.equal(await cluster.refusal(renew(), 8_000), errors.Timeout);
});

test("renewal: the dial hangs, and the leader ignores the messages → it fails at the request timeout", async (t) => {
  const { cluster, messages, renew } = await setUp(t, 60_000);
  messages.toLose = Number.POSITIVE_INFINITY;
  await assert.rejects(cluster.settled(renew(), 7_200), errors.Timeout);
});
