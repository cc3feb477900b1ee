/** What a client that retries as etcd's Go client does sees while members cannot serve. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { EtcdError } from "#errors";
import { SimulatedNetwork } from "#fakes";
import { sleep } from "#io";
import {
  decodeKeyValue,
  decodeLeaseKeepAliveResponse,
  decodeWatchResponse,
  emptyPutRequest,
  emptyRangeRequest,
  encodeLeaseKeepAliveRequest,
  encodeMessage,
  encodePutRequest,
  encodeRangeRequest,
  encodeWatchRequest,
  marshal,
} from "#wire";
import { LockRequestSchema } from "../../../src/api/rpc/concurrency-schemas.ts";
import { GoClient } from "./go-client.ts";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";
import { RpcCaller } from "./rpc-caller.ts";

const PUT = "/etcdserverpb.KV/Put";
const RANGE = "/etcdserverpb.KV/Range";
const WATCH = "/etcdserverpb.Watch/Watch";
const RENEW = "/etcdserverpb.Lease/LeaseKeepAlive";
const putOf = (key: string) => marshal(encodePutRequest, { ...emptyPutRequest(), key });
const getOf = (serializable: boolean) =>
  marshal(encodeRangeRequest, { ...emptyRangeRequest(), key: "k", serializable });
const watchFrom = (startRevision: number) =>
  marshal(encodeWatchRequest, {
    kind: "create",
    create: {
      key: "k",
      rangeEnd: "",
      startRevision,
      filters: [],
      watchId: 0,
      progressNotify: false,
      prevKv: false,
      fragment: false,
    },
  });
const WATCH_K = watchFrom(0);

async function setUp(t: TestContext, seed = 1, size = 3) {
  const cluster = await SimulatedCluster.start({ seed, size });
  t.after(() => cluster.abandon());
  const leader = await cluster.untilLeader();
  await cluster.untilApplied();
  const caller = new RpcCaller(cluster);
  const [follower, other] = cluster.followers() as [ClusterNode, ClusterNode];
  let puts = 0;
  return {
    ...{ cluster, caller, leader, follower, other },
    clientOf: (...nodes: ClusterNode[]) => new GoClient(cluster, caller, nodes),
    isolate: (node: ClusterNode) => {
      for (const peer of cluster.nodes)
        if (peer !== node) cluster.network.cut(node.host, peer.host);
    },
    grant: (id: bigint) =>
      cluster.settled(
        cluster.propose(leader, { kind: "leaseGrant", leaseGrant: { id, ttlSeconds: 600 } }),
      ),
    /** Starts 20 puts of new keys and 20 reads a second. */
    load: async (client: GoClient, forMs: number, timeoutMs?: number) => {
      const calls: Promise<string>[] = [];
      for (let ms = 0; ms < forMs; ms += 50) {
        calls.push(client.call(PUT, putOf(`p/${puts++}`), timeoutMs));
        calls.push(client.call(RANGE, getOf(false), timeoutMs));
        await cluster.run(50);
      }
      return calls;
    },
    failuresOf: async (calls: Promise<string>[]) =>
      (await cluster.settled(Promise.all(calls))).filter((outcome) => outcome !== "ok"),
  };
}

type World = Awaited<ReturnType<typeof setUp>>;

/** Returns the function that ends the hang. */
function hangDisk({ disk }: ClusterNode): () => void {
  const { delay } = disk;
  const { promise, resolve } = Promise.withResolvers<void>();
  Object.defineProperty(disk, "delay", { value: () => promise.then(delay), configurable: true });
  return resolve;
}

/** How often the key has been written. */
function versionOf({ running }: ClusterNode, key: string): number {
  const found = running.kv.range({ ...emptyRangeRequest(), key });
  if (found instanceof EtcdError) throw found;
  return found.kvs.map((kv) => decodeKeyValue(kv).version)[0] ?? 0;
}

/** A fault that the network's healing does not end returns its own remedy. */
type Fault = (world: World, victim: ClusterNode) => (() => void) | void;
const FAULTS: readonly (readonly ["leader" | "follower", string, Fault])[] = [
  ["leader", "is cut off", ({ isolate }, victim) => isolate(victim)],
  ["follower", "is cut off", ({ isolate }, victim) => isolate(victim)],
  [
    "follower",
    "cannot hear the leader",
    ({ cluster, leader }, { host }) => cluster.network.cutOneWay(leader.host, host),
  ],
  [
    "follower",
    "cannot reach the leader",
    ({ cluster, leader }, { host }) => cluster.network.cutOneWay(host, leader.host),
  ],
  ["leader", "has a hung disk", (_, victim) => hangDisk(victim)],
  ["follower", "has a hung disk", (_, victim) => hangDisk(victim)],
];

for (const [role, what, fault] of FAULTS) {
  test(`failover: a ${role} ${what} → only the writes in flight fail, and its watch moves`, async (t) => {
    const world = await setUp(t);
    const { cluster, clientOf, other, [role]: victim } = world;
    const watch = clientOf(victim, other).stream(WATCH, WATCH_K);
    const client = clientOf(...cluster.nodes);
    const remedy = fault(world, victim);
    const early = await world.load(client, 600);
    const late = await world.load(client, 2_200);
    assert.deepEqual(watch.hosts.slice(0, 2), [victim.host, other.host]);
    assert.deepEqual(await world.failuresOf(late), []);
    assert.deepEqual(await world.failuresOf(early.filter((_, at) => at % 2 === 1)), [], "reads");
    assert.notEqual(victim.running.serving.lastingObstacle, undefined);
    assert.equal(await cluster.settled(clientOf(victim).call(RANGE, getOf(true))), "ok");
    remedy?.();
    cluster.network.heal();
    await cluster.until(() => victim.running.serving.obstacle === undefined, "recovery", 2_000);
  });
}

test("failover: random faults → no write that was sent on takes effect twice", async (t) => {
  let sentOn = 0;
  for (let seed = 1; seed <= 4; seed += 1) {
    const world = await setUp(t, seed, seed % 2 === 0 ? 5 : 3);
    const { cluster } = world;
    const client = world.clientOf(...cluster.nodes);
    const calls: Promise<string>[] = [];
    for (let round = 0; round < 6; round += 1) {
      const [role, , fault] = FAULTS[cluster.prng.below(FAULTS.length)] ?? assert.fail();
      const leader = await cluster.untilLeader();
      const victim = role === "leader" ? leader : (cluster.followers()[round % 2] as ClusterNode);
      const remedy = fault({ ...world, leader }, victim);
      calls.push(...(await world.load(client, cluster.prng.below(2_500))));
      remedy?.();
      cluster.network.heal();
      calls.push(...(await world.load(client, cluster.prng.below(500))));
    }
    const outcomes = await cluster.settled(Promise.all(calls));
    await cluster.heal();
    for (let put = 0; 2 * put < outcomes.length; put += 1) {
      const version = versionOf(world.leader, `p/${put}`);
      const isRight = outcomes[2 * put] === "ok" ? version === 1 : version <= 1;
      assert.ok(isRight, `seed ${seed}: put ${put} was applied ${version} times`);
    }
    sentOn += client.sentOn;
  }
  assert.ok(sentOn > 100, `only ${sentOn} calls were sent on`);
});

test("failover: a minute without a quorum → calls wait, with one endpoint or all, and succeed", async (t) => {
  const { cluster, clientOf, leader, follower, isolate, failuresOf } = await setUp(t);
  isolate(leader);
  isolate(follower);
  await cluster.run(500);
  const calls = [clientOf(follower), clientOf(...cluster.nodes)].flatMap((client, at) => [
    client.call(PUT, putOf(`p/${at}`), 90_000),
    client.call(RANGE, getOf(false), 90_000),
  ]);
  await cluster.run(60_000);
  cluster.network.heal();
  await cluster.untilLeader();
  const electedMs = cluster.nowMs;
  assert.deepEqual(await failuresOf(calls), []);
  assert.ok(cluster.nowMs - electedMs < 200, "held calls are admitted at once");
});

test("failover: another library's write during an election → it waits, and goes to the new leader", async (t) => {
  const { cluster, caller, leader, follower, isolate } = await setUp(t);
  isolate(leader);
  await cluster.run(500);
  assert.equal(follower.running.serving.obstacle, "cut off");
  assert.ok("response" in (await cluster.settled(caller.call(follower, PUT, putOf("k"), 5_000))));
});

const SLOWDOWNS: Record<string, (world: World) => void> = {
  "every disk": ({ cluster }) => {
    for (const node of cluster.nodes) node.diskDelayMaxMs = 700;
  },
  "its only endpoint's disk": ({ follower }) => void (follower.diskDelayMaxMs = 900),
  "every link": ({ cluster: { nodes, network } }) => {
    for (const [at, one] of nodes.entries()) {
      for (const { host } of nodes.slice(at + 1))
        network.setConditions(one.host, host, { delayMinMs: 300, delayMaxMs: 350 });
    }
  },
};

for (const [what, slowDown] of Object.entries(SLOWDOWNS)) {
  test(`failover: a client finds ${what} slow → no call fails`, async (t) => {
    const world = await setUp(t);
    slowDown(world);
    const calls = await world.load(world.clientOf(world.follower), 10_000);
    assert.deepEqual(await world.failuresOf(calls), []);
  });
}

test("failover: a follower whose results come seconds apart → the others serve most of its share", async (t) => {
  const { cluster, clientOf, follower, load, failuresOf } = await setUp(t);
  const { disk } = follower;
  const { delay } = disk;
  const slowly = { value: () => sleep(cluster.time, 3_500).then(delay), configurable: true };
  Object.defineProperty(disk, "delay", slowly);
  const calls = await load(clientOf(...cluster.nodes), 20_000, 5_000);
  const failures = await failuresOf(calls);
  assert.ok(failures.length <= 25, `${failures.length} of ${calls.length} calls failed`);
  Object.defineProperty(disk, "delay", { value: delay });
  await cluster.until(() => !follower.running.serving.isUnsteady, "recovery", 10_000);
});

test("failover: a follower has learned to wait for slow results → its watch still moves in time", async (t) => {
  const { cluster, clientOf, leader, follower, other, load } = await setUp(t);
  const resume = hangDisk(follower);
  void (await load(clientOf(leader, follower), 4_000));
  resume();
  await cluster.run(1_000);
  const watch = clientOf(follower, other).stream(WATCH, WATCH_K);
  const alone = clientOf(follower).stream(WATCH, WATCH_K);
  hangDisk(follower);
  void (await load(clientOf(leader, follower), 1_800));
  assert.deepEqual(watch.hosts, [follower.host]);
  void (await load(clientOf(leader, follower), 1_000));
  assert.deepEqual(watch.hosts, [follower.host, other.host]);
  await cluster.run(2_000);
  assert.equal(follower.running.serving.obstacle, undefined, "a slow member stays ready");
  assert.ok(alone.hosts.length <= 10, `opened ${alone.hosts.length} times`);
});

test("failover: a link loses packets, but there is nothing to apply → the watch stays", async (t) => {
  const { open } = SimulatedNetwork.prototype;
  t.mock.method(SimulatedNetwork.prototype, "open", function (options) {
    return Object.assign(open.call(this, options), { isLossy: () => true });
  });
  const { cluster, clientOf, follower, other } = await setUp(t);
  const watch = clientOf(follower, other).stream(WATCH, WATCH_K);
  await cluster.run(10_000);
  assert.ok(follower.running.serving.isUnsteady);
  assert.deepEqual(watch.hosts, [follower.host]);
});

test("failover: a flood of a healthy cluster → nothing is sent on", async (t) => {
  const { cluster, clientOf, failuresOf } = await setUp(t);
  for (const node of cluster.nodes) node.diskDelayMaxMs = 80;
  const client = clientOf(...cluster.nodes);
  const calls = Array.from({ length: 5_000 }, (_, at) => client.call(PUT, putOf(`p/${at}`)));
  assert.deepEqual(await failuresOf(calls), []);
  assert.equal(client.sentOn, 0);
});

test("failover: a watch that could not resume after a compaction → it stays, and goes on later", async (t) => {
  const { cluster, clientOf, leader, follower, isolate } = await setUp(t);
  const watch = clientOf(follower).stream(WATCH, WATCH_K);
  await cluster.put("other", "1");
  const compaction = { revision: await cluster.put("other", "2"), physical: false };
  await cluster.settled(cluster.propose(follower, { kind: "compaction", compaction }));
  isolate(follower);
  await cluster.settled(cluster.putOn(leader, "k", "1"));
  await cluster.run(5_000);
  await cluster.heal();
  assert.deepEqual(watch.hosts, [follower.host]);
  assert.equal(watch.messages.flatMap((bytes) => decodeWatchResponse(bytes).events).length, 1);
});

// docs/known-issues.md lists this. The watch should go on, as it does in the previous test.
test("failover: known defect: a compaction that the cut-off member has missed → its watch moves, and ends", async (t) => {
  const { cluster, clientOf, leader, follower, other, isolate } = await setUp(t);
  const watch = clientOf(follower, other).stream(WATCH, watchFrom(await cluster.put("other", "1")));
  const compaction = { revision: await cluster.put("other", "2"), physical: false };
  await cluster.untilApplied();
  isolate(follower);
  await cluster.settled(cluster.propose(leader, { kind: "compaction", compaction }));
  await cluster.run(5_000);
  assert.deepEqual(watch.hosts, [follower.host, other.host]);
  const { canceled, compactRevision } = decodeWatchResponse(watch.messages.at(-1) as Buffer);
  assert.deepEqual([canceled, compactRevision], [true, compaction.revision]);
});

test("failover: a watch with one endpoint, which is cut off → it is created, and seldom reopened", async (t) => {
  const { cluster, clientOf, follower, isolate } = await setUp(t);
  isolate(follower);
  await cluster.run(3_000);
  const watch = clientOf(follower).stream(WATCH, WATCH_K);
  assert.equal(decodeWatchResponse(watch.messages[0] as Buffer).created, true);
  await cluster.run(20_000);
  assert.ok(watch.hosts.length < 20, `opened ${watch.hosts.length} times`);
});

test("failover: a renewal at a cut-off member → another member answers within a second", async (t) => {
  const { cluster, clientOf, follower, other, isolate, grant } = await setUp(t);
  await grant(7n);
  isolate(follower);
  const renewal = marshal(encodeLeaseKeepAliveRequest, { id: 7n });
  const { messages } = clientOf(follower, other).stream(RENEW, renewal);
  await cluster.until(() => messages.length > 0, "the renewal", 1_000);
  assert.equal(decodeLeaseKeepAliveResponse(messages[0] as Buffer).ttlSeconds, 600);
});

for (const endpoints of [1, 2]) {
  test(`failover: a lock's waiter with ${endpoints} endpoints at a cut-off member → it keeps its place`, async (t) => {
    const { cluster, clientOf, leader, follower, other, isolate, grant } = await setUp(t);
    const clients = [
      clientOf(leader),
      clientOf(...[follower, other].slice(0, endpoints)),
      clientOf(leader),
    ];
    const granted: string[] = [];
    for (const [at, client] of clients.entries()) {
      const lease = BigInt(at + 1);
      await grant(lease);
      const request = encodeMessage(LockRequestSchema, { name: Buffer.from("l"), lease });
      void client
        .call("/v3lockpb.Lock/Lock", request, 60_000)
        .then((end) => granted.push(`${lease} ${end}`));
      await cluster.run(100);
    }
    isolate(follower);
    await cluster.run(4_000);
    if (endpoints === 1) cluster.network.heal();
    await cluster.run(4_000);
    await cluster.settled(
      cluster.propose(leader, { kind: "leaseRevoke", leaseRevoke: { id: 1n } }),
    );
    await cluster.run(500);
    assert.deepEqual(granted, ["1 ok", "2 ok"]);
    await cluster.heal();
    await cluster.run(4_000);
    assert.ok(versionOf(leader, "l/2") > 0, "the late withdrawal must not delete the key");
  });
}
