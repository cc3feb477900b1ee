/** What clients see while members cannot serve. forwarding.test.ts has more on that route. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedNetwork } from "#fakes";
import { sleep } from "#io";
import { isReady } from "#member";
import {
  decodeLeaseKeepAliveResponse,
  decodeWatchResponse,
  encodeLeaseKeepAliveRequest,
  encodeMessage,
  LockRequestSchema,
  marshal,
} from "#wire";
import { EndpointNetwork } from "../../support/fakes/simulated-network.ts";
import {
  getOf,
  hangDisk,
  PUT,
  putOf,
  RANGE,
  RENEW,
  revisionsOf,
  setUp,
  versionOf,
  WATCH,
  WATCH_K,
  watchFrom,
  type World,
} from "./failover-world.ts";
import type { ClusterNode } from "./node.ts";

const NEEDS_LEADER = { metadata: { hasleader: "true" } };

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

const SETTINGS = {
  "etcd's client": {},
  "bare gRPC": { isBare: true },
  "peers that take no forwarded calls": { hasOldPeers: true },
};

for (const [role, what, fault] of FAULTS) {
  for (const [setting, { isBare, hasOldPeers }] of Object.entries(SETTINGS)) {
    // The next test has this case.
    if (isBare && what === "is cut off") continue;
    test(`failover: a ${role} ${what}, with ${setting} → only the writes in flight fail, and a watch goes on`, async (t) => {
      if (hasOldPeers) {
        const { connectForCalls } = EndpointNetwork.prototype;
        t.mock.method(EndpointNetwork.prototype, "connectForCalls", function (id) {
          return connectForCalls.call(this, id, (connection) => connection.end()).then(() => false);
        });
      }
      const world = await setUp(t);
      const { cluster, clientOf, clientWith, other, [role]: victim } = world;
      const watch = clientWith(NEEDS_LEADER, victim, other).stream(WATCH, WATCH_K);
      const client = clientWith({ isBare }, ...cluster.nodes);
      const remedy = fault(world, victim);
      const early = await world.load(client, 600);
      const late = await world.load(client, 2_200);
      const revision = await cluster.settled(cluster.putOn(other, "k", "1"));
      await cluster.run(100);
      assert.deepEqual(revisionsOf(watch), [revision]);
      assert.deepEqual(await world.failuresOf(late), []);
      assert.deepEqual(await world.failuresOf(early.filter((_, at) => at % 2 === 1)), [], "reads");
      assert.equal(isReady(victim.running.serving), false);
      assert.equal(await cluster.settled(clientOf(victim).call(RANGE, getOf(true))), "ok");
      remedy?.();
      cluster.network.heal();
      await cluster.until(() => isReady(victim.running.serving), "recovery", 2_000);
    });
  }
}

for (const role of ["leader", "follower"] as const) {
  test(`failover: a ${role} is cut off, with bare gRPC → most of its share succeeds elsewhere, late`, async (t) => {
    const { cluster, clientWith, isolate, load, failuresOf, [role]: victim } = await setUp(t);
    const client = clientWith({ isBare: true }, ...cluster.nodes);
    isolate(victim);
    await cluster.run(600);
    const calls = await load(client, 9_000);
    // On etcd a third fails. Here only the retries fail that come to the same member.
    const { length } = await failuresOf(calls);
    assert.ok(length <= calls.length / 6, `${length} of ${calls.length} calls failed`);
  });
}

for (const options of [{ attemptsMax: 1 }, { attemptsMax: 2 }, { isBare: true }]) {
  test(`failover: one endpoint, cut off for 5 s, and ${JSON.stringify(options)} → the calls wait, and succeed`, async (t) => {
    const { cluster, clientWith, follower, isolate, load, failuresOf } = await setUp(t);
    isolate(follower);
    await cluster.run(500);
    const client = clientWith(options, follower);
    const calls = await load(client, 4_500, 10_000);
    cluster.network.heal();
    assert.deepEqual(await failuresOf(calls), []);
    assert.equal(client.redirected > 0, !options.isBare, "only etcd's client is refused early");
  });

  test(`failover: an election, and ${JSON.stringify(options)} → no call is refused`, async (t) => {
    const { clientWith, leader, follower, other, isolate, load, failuresOf, cluster } =
      await setUp(t);
    isolate(leader);
    await cluster.run(500);
    const client = clientWith(options, follower, other);
    assert.deepEqual(await failuresOf(await load(client, 3_000)), []);
    assert.equal(client.redirected, 0);
  });
}

for (const options of [{}, { isBare: true }]) {
  test(`failover: all links drop for 4 s, and ${JSON.stringify(options)} → no call fails that can wait`, async (t) => {
    const { cluster, clientWith, leader, follower, isolate, load, failuresOf } = await setUp(t);
    const client = clientWith(options, ...cluster.nodes);
    isolate(leader);
    isolate(follower);
    await cluster.run(500);
    const calls = await load(client, 3_500, 20_000);
    cluster.network.heal();
    assert.deepEqual(await failuresOf(calls), []);
  });
}

test("failover: all links drop for 4 s → no read-only transaction of the Go client fails", async (t) => {
  const { cluster, clientOf, leader, follower, isolate, failuresOf } = await setUp(t);
  isolate(leader);
  isolate(follower);
  await cluster.run(500);
  const calls: Promise<string>[] = [];
  for (let count = 0; count < 20; count += 1) {
    const client = clientOf(...cluster.nodes);
    calls.push(client.call("/etcdserverpb.KV/Txn", Buffer.alloc(0), 20_000));
    await cluster.run(175);
  }
  cluster.network.heal();
  assert.deepEqual(await failuresOf(calls), []);
});

test("failover: all disks hang, one just before the others → the leader is not deposed", async (t) => {
  for (let seed = 1; seed <= 4; seed += 1) {
    const { cluster, clientOf, leader, follower, other, load, failuresOf } = await setUp(t, seed);
    const { raftTerm } = leader.running.status();
    const client = clientOf(...cluster.nodes);
    const remedies = [hangDisk(leader)];
    const calls = await load(client, 100);
    remedies.push(hangDisk(follower), hangDisk(other));
    calls.push(...(await load(client, 3_000)));
    const terms = cluster.nodes.map(({ running }) => running.status().raftTerm);
    assert.deepEqual(terms, [raftTerm, raftTerm, raftTerm]);
    for (const remedy of remedies) remedy();
    assert.deepEqual(await failuresOf(calls), []);
  }
});

test("failover: a library that repeats nothing, at a cut-off member → no call is refused", async (t) => {
  const { cluster, clientWith, follower, isolate, load, failuresOf } = await setUp(t);
  isolate(follower);
  await cluster.run(500);
  const client = clientWith({ isBare: true, metadata: { "user-agent": "tonic/0.12.3" } }, follower);
  const calls = await load(client, 3_000);
  cluster.network.heal();
  assert.deepEqual([await failuresOf(calls), client.redirected], [[], 0]);
});

test("failover: random faults → no write takes effect twice", async (t) => {
  let redirected = 0;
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
    redirected += client.redirected;
  }
  assert.ok(redirected > 20, `only ${redirected} calls were redirected`);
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
  assert.equal(follower.running.serving.state, "cut off");
  assert.ok("response" in (await cluster.settled(caller.call(follower, PUT, putOf("k"), 5_000))));
});

test("failover: an election has ended → no member counts as slow for having waited", async (t) => {
  const { cluster, leader, follower, other, isolate } = await setUp(t);
  const states = new Set<string>();
  for (const {
    running: { serving },
  } of [follower, other])
    serving.onCheck(() => states.add(serving.state));
  isolate(leader);
  await cluster.run(4_000);
  assert.deepEqual([...states], ["serving", "cut off"]);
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
  await cluster.until(() => follower.running.serving.state === "serving", "recovery", 10_000);
});

test("failover: a follower has learned to wait for slow results → its watch still moves in time", async (t) => {
  const { cluster, clientOf, leader, follower, load } = await setUp(t);
  const resume = hangDisk(follower);
  void (await load(clientOf(leader, follower), 4_000));
  resume();
  await cluster.run(1_000);
  const watch = clientOf(follower).stream(WATCH, WATCH_K);
  hangDisk(follower);
  const revision = await cluster.settled(cluster.putOn(leader, "k", "1"));
  void (await load(clientOf(leader, follower), 1_800));
  assert.deepEqual([revisionsOf(watch), watch.hosts], [[revision], [follower.host]]);
  await cluster.run(2_000);
  assert.ok(isReady(follower.running.serving), "a slow member stays ready");
});

test("failover: a link loses packets, but there is nothing to apply → the watch stays", async (t) => {
  const { open } = SimulatedNetwork.prototype;
  t.mock.method(SimulatedNetwork.prototype, "open", function (options) {
    return Object.assign(open.call(this, options), { isLossy: () => true });
  });
  const { cluster, clientOf, follower, other } = await setUp(t);
  const watch = clientOf(follower, other).stream(WATCH, WATCH_K);
  await cluster.run(10_000);
  assert.equal(follower.running.serving.state, "slow");
  assert.deepEqual(watch.hosts, [follower.host]);
});

test("failover: a flood of a healthy cluster → nothing is redirected", async (t) => {
  const { cluster, clientOf, failuresOf } = await setUp(t);
  for (const node of cluster.nodes) node.diskDelayMaxMs = 80;
  const client = clientOf(...cluster.nodes);
  const calls = Array.from({ length: 5_000 }, (_, at) => client.call(PUT, putOf(`p/${at}`)));
  assert.deepEqual(await failuresOf(calls), []);
  assert.equal(client.redirected, 0);
});

test("failover: a watch that could not resume after a compaction → it stays, and goes on later", async (t) => {
  const { cluster, clientWith, compact, leader, follower, isolate } = await setUp(t);
  const watch = clientWith(NEEDS_LEADER, follower).stream(WATCH, WATCH_K);
  await cluster.put("other", "1");
  await compact(follower, await cluster.put("other", "2"));
  isolate(follower);
  const revision = await cluster.settled(cluster.putOn(leader, "k", "1"));
  await cluster.run(3_000);
  await cluster.heal();
  assert.deepEqual([watch.hosts, revisionsOf(watch)], [[follower.host], [revision]]);
});

test("failover: a compaction that the cut-off member has missed → its watch stays, and goes on later", async (t) => {
  const { cluster, clientOf, compact, leader, follower, other, isolate, load } = await setUp(t);
  const client = clientOf(follower, other);
  const watch = client.stream(WATCH, watchFrom(await cluster.put("other", "1")));
  const compacted = await cluster.put("other", "2");
  await cluster.untilApplied();
  isolate(follower);
  await compact(leader, compacted);
  const revision = await cluster.settled(cluster.putOn(leader, "k", "1"));
  void (await load(client, 3_000));
  await cluster.heal();
  assert.deepEqual([watch.hosts, revisionsOf(watch)], [[follower.host], [revision]]);
});

test("failover: a watch with a token, whose client has not been seen to leave → it stays", async (t) => {
  const { cluster, clientWith, follower, isolate } = await setUp(t);
  const client = clientWith({ metadata: { hasleader: "true", token: "a.1" } }, follower);
  const watch = client.stream(WATCH, WATCH_K);
  isolate(follower);
  await cluster.run(3_500);
  assert.deepEqual(watch.hosts, [follower.host]);
});

test("failover: a watch with one endpoint, which is cut off → it is created, and stays", async (t) => {
  const { cluster, clientOf, follower, isolate } = await setUp(t);
  isolate(follower);
  await cluster.run(3_000);
  const watch = clientOf(follower).stream(WATCH, WATCH_K);
  assert.equal(decodeWatchResponse(watch.messages[0] as Buffer).created, true);
  await cluster.run(20_000);
  assert.deepEqual(watch.hosts, [follower.host]);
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
