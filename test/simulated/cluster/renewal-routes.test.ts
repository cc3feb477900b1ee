/** Renewals on a follower that has many of them, or that cannot dial its leader. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { errors } from "#errors";
import { sleep } from "#io";
import {
  decodeLeaseKeepAliveResponse,
  encodeLeaseKeepAliveRequest,
  marshal,
  MessageType,
} from "#wire";
import { RENEW } from "./failover-world.ts";
import { SimulatedCluster } from "./harness.ts";
import { NodeCall } from "./node-call.ts";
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
  return { cluster, leader, follower, dials, messages, renew };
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

/** Sends `count` renewals on one stream of a follower, whose HTTP requests each take 10 ms. */
async function flood(t: TestContext, count: number, isLeaderEtcd: boolean) {
  const { cluster, leader, follower, dials, messages } = await setUp(t, 0);
  const { network, negotiation } = follower.running.core;
  const http = { open: 0, openMax: 0 };
  dials.restore();
  const keepAlive = network.keepAlive.bind(network);
  t.mock.method(network, "keepAlive", async (to: bigint, id: bigint) => {
    http.openMax = Math.max(http.openMax, ++http.open);
    await sleep(follower.process, 10);
    return keepAlive(to, id).finally(() => (http.open -= 1));
  });
  if (isLeaderEtcd) {
    t.mock.method(network, "isHoldfast", () => false);
    t.mock.getter(negotiation, "hasEtcd", () => true);
  }
  const ttls: number[] = [];
  const call = new NodeCall(
    follower,
    RENEW,
    {},
    {
      onMessage: (bytes) => ttls.push(decodeLeaseKeepAliveResponse(bytes).ttlSeconds) > 0,
      onEnd: (error) => assert.equal(ttls.length, count, error),
    },
  );
  const renewal = marshal(encodeLeaseKeepAliveRequest, { id: LEASE });
  for (let sent = 0; sent < count; sent += 1) call.send(renewal);
  await cluster.until(() => ttls.length === count, "all responses", 2_000);
  assert.deepEqual(new Set(ttls), new Set([TTL_SECONDS]));
  assert.equal(cluster.read(leader, "held"), "v");
  return { http, messages };
}

test("renewal: 50 000 on one stream of a follower → batched, and all answered within 2 s (LE-04)", async (t) => {
  const { http, messages } = await flood(t, 50_000, false);
  assert.equal(http.openMax, 8);
  assert.ok(messages.count < 200, `${messages.count} messages`);
});

test("renewal: many on one stream, and the leader runs etcd → 32 at a time, all by HTTP (LE-04)", async (t) => {
  const { http, messages } = await flood(t, 500, true);
  assert.deepEqual([http.openMax, messages.count], [32, 0]);
});
