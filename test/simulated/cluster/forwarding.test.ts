/** A client that repeats nothing has one endpoint, whose member forwards its calls. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CorruptRecord } from "#backend";
import { errors } from "#errors";
import { LocalCall } from "#grpc";
import {
  AuthenticateRequestSchema,
  AuthenticateResponseSchema,
  type AuthRequest,
  decodeHeaderOf,
  decodeLeaseKeepAliveResponse,
  decodeMessage,
  decodeWatchResponse,
  emptyPutRequest,
  emptyRangeRequest,
  encodeLeaseKeepAliveRequest,
  encodeMessage,
  encodePutRequest,
  encodeRangeRequest,
  encodeTxnRequest,
  encodeWatchRequest,
  LockRequestSchema,
  marshal,
} from "#wire";
import { TAKEN_BYTES_MAX } from "../../../src/api/rpc/failover/failover.ts";
import { Forwarder } from "../../../src/api/rpc/failover/forwarder.ts";
import { PeerLink } from "../../../src/api/rpc/failover/peer-link.ts";
import { originOf } from "../../../src/api/rpc/failover/protocol.ts";
import { ResponseRelay } from "../../../src/api/rpc/failover/response-relay.ts";
import { prove } from "../../support/fixtures/proof.ts";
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
  type World,
} from "./failover-world.ts";
import type { ClusterNode } from "./node.ts";
import { observe } from "./observer.ts";

const BARE = { isBare: true, metadata: { hasleader: "true" } };
const LOGIN = "/etcdserverpb.Auth/Authenticate";
const STATUS = "/etcdserverpb.Maintenance/Status";
const ANN = encodeMessage(AuthenticateRequestSchema, { name: "ann", password: "pw" });
const RENEW_7 = marshal(encodeLeaseKeepAliveRequest, { id: 7n });

/** Hangs the follower's disk until it forwards. Returns the serving member, and the remedy. */
async function untilForwarding({ cluster, follower, grant }: World) {
  const resume = hangDisk(follower);
  await grant(99n);
  const { peerCalls } = follower.running;
  await cluster.until(() => peerCalls.forwardsTo !== undefined, "forwarding", 2_000);
  const server = cluster.nodes.find(({ running }) => running.id === peerCalls.forwardsTo);
  return { server: server as ClusterNode, resume };
}

/** Each begins a fault, and returns the member that has it, and its remedy. */
const FAULTS: Record<string, (world: World) => [ClusterNode, () => void]> = {
  "the leader's disk hangs": ({ leader }) => [leader, hangDisk(leader)],
  "a follower's disk hangs": ({ follower }) => [follower, hangDisk(follower)],
  "a follower loses its link to the leader": ({ cluster: { network }, leader, follower }) => {
    network.cut(leader.host, follower.host);
    return [follower, () => network.heal()];
  },
  "a follower is being repaired": ({ follower }) => {
    const resume = hangDisk(follower);
    follower.mayFail = true;
    follower.running.reportCorruption(new CorruptRecord("key", Buffer.alloc(17), 1, 2));
    return [follower, resume];
  },
};

for (const [what, fault] of Object.entries(FAULTS)) {
  test(`forwarding: ${what} → calls, watches, renewals and locks go on, also afterwards`, async (t) => {
    const world = await setUp(t);
    const { cluster, other } = world;
    const client = world.clientWith(
      BARE,
      what.startsWith("the leader") ? world.leader : world.follower,
    );
    const lock = (lease: bigint) =>
      client.call(
        "/v3lockpb.Lock/Lock",
        encodeMessage(LockRequestSchema, { name: Buffer.from("l"), lease }),
        60_000,
      );
    for (const id of [7n, 8n]) await world.grant(id);
    assert.equal(await cluster.settled(lock(8n)), "ok");
    const waiter = lock(7n);
    const [watch, renewals] = [client.stream(WATCH, WATCH_K), client.stream(RENEW, RENEW_7)];
    await cluster.run(100);
    const written: number[] = [];
    const work = async (rounds: number): Promise<void> => {
      for (let round = 0; round < rounds; round += 1) {
        renewals.send(RENEW_7);
        assert.equal(await cluster.settled(client.call(PUT, putOf("k"))), "ok");
        const { revision, memberId } = decodeHeaderOf(client.response);
        assert.equal(memberId, victim.running.id);
        written.push(revision);
        assert.equal(await cluster.settled(client.call(RANGE, getOf(true))), "ok");
        assert.ok(decodeHeaderOf(client.response).revision >= revision);
        await cluster.run(200);
        assert.deepEqual(revisionsOf(watch), written);
      }
    };

    const [victim, remedy] = fault(world);
    await cluster.settled(cluster.putOn(other, "other", "1"));
    await cluster.run(1_500);
    await work(30);
    watch.send(WATCH_K);
    await cluster.settled(cluster.propose(other, { kind: "leaseRevoke", leaseRevoke: { id: 8n } }));
    assert.equal(await cluster.settled(waiter), "ok");
    await world.compact(other, await cluster.settled(cluster.putOn(other, "other", "2")));
    assert.notEqual(victim.running.peerCalls.forwardsTo, undefined);
    remedy();
    await cluster.run(3_000);
    await work(30);

    assert.equal(victim.running.peerCalls.forwardsTo, undefined);
    assert.equal(victim.running.core.watch.hub.stats.watchers, 2, "the watches have returned");
    assert.deepEqual(revisionsOf(watch, 1), written.slice(30));
    assert.deepEqual([watch.hosts.length, renewals.hosts.length], [1, 1]);
    const ttls = renewals.messages.map((bytes) => decodeLeaseKeepAliveResponse(bytes).ttlSeconds);
    assert.deepEqual(ttls, Array(61).fill(600));
  });
}

test("forwarding: progress and cancel requests → they are answered, and IDs are not reused later", async (t) => {
  const world = await setUp(t);
  const { cluster, leader, follower } = world;
  const { resume } = await untilForwarding(world);
  const watch = world.clientWith(BARE, follower).stream(WATCH, WATCH_K);
  const revision = await cluster.settled(cluster.putOn(leader, "other", "1"));
  await cluster.run(200);
  watch.send(marshal(encodeWatchRequest, { kind: "progress" }));
  watch.send(marshal(encodeWatchRequest, { kind: "cancel", watchId: 0 }));
  await cluster.run(200);
  resume();
  await cluster.run(1_000);
  watch.send(WATCH_K);
  const [, progress, canceled, created] = watch.messages.map((bytes) => decodeWatchResponse(bytes));
  assert.deepEqual([progress.watchId, progress.header.revision], [-1, revision]);
  assert.deepEqual([canceled.watchId, canceled.canceled, created.watchId], [0, true, 1]);
});

test("forwarding: the link is lost → the client sees no older revision, and others still read", async (t) => {
  const world = await setUp(t);
  const { cluster, follower } = world;
  const { resume } = await untilForwarding(world);
  const client = world.clientWith({ isBare: true }, follower);
  assert.equal(await cluster.settled(client.call(PUT, putOf("k"))), "ok");
  const { revision } = decodeHeaderOf(client.response);
  world.isolate(follower);
  await cluster.run(2_000);
  const watch = client.stream(WATCH, WATCH_K);
  const read = client.call(RANGE, getOf(true));
  assert.equal(await cluster.settled(world.clientOf(follower).call(RANGE, getOf(true))), "ok");
  await cluster.run(500);
  resume();
  cluster.network.heal();
  assert.equal(await cluster.settled(read), "ok");
  await cluster.run(1_000);
  assert.equal(decodeHeaderOf(client.response).revision, revision);
  assert.deepEqual(
    [decodeHeaderOf(watch.messages[0]).revision, revisionsOf(watch)],
    [revision, []],
  );
});

test("forwarding: the link is lost → another client on the same host still reads", async (t) => {
  const world = await setUp(t);
  const { cluster, follower } = world;
  await untilForwarding(world);
  const [writer, reader] = [1, 2].map((port) =>
    world.clientWith({ peer: { address: `host:${port}` } }, follower),
  );
  assert.equal(await cluster.settled(reader.call(RANGE, getOf(false))), "ok");
  const { revision } = decodeHeaderOf(reader.response);
  assert.equal(await cluster.settled(writer.call(PUT, putOf("k"))), "ok");
  world.isolate(follower);
  await cluster.run(2_000);
  assert.equal(await cluster.settled(reader.call(RANGE, getOf(true))), "ok");
  assert.equal(decodeHeaderOf(reader.response).revision, revision);
  assert.notEqual(await cluster.settled(writer.call(RANGE, getOf(true))), "ok");
});

test("forwarding: 200 watches of one key → they wait for their member, and another stream goes on", async (t) => {
  const world = await setUp(t);
  const { cluster, leader, follower } = world;
  const [crowd, single] = [1, 2].map(() => world.clientOf(follower).stream(WATCH, WATCH_K));
  for (let count = 1; count < 200; count += 1) crowd.send(WATCH_K);
  await cluster.run(100);
  const { resume } = await untilForwarding(world);
  const written: number[] = [];
  for (let count = 0; count < 20; count += 1) {
    written.push(await cluster.settled(cluster.putOn(leader, "k", "x".repeat(10_000))));
    await cluster.run(200);
  }
  assert.ok(revisionsOf(crowd, 199).length <= 1, "the events must not be fetched for each watch");
  const late = world.clientOf(follower).stream(WATCH, WATCH_K);
  await cluster.run(1_200);
  written.push(await cluster.settled(cluster.putOn(leader, "k", "1")));
  await cluster.run(200);
  assert.deepEqual(revisionsOf(late), written.slice(-1));
  resume();
  await cluster.run(2_000);
  for (const id of [0, 199]) assert.deepEqual(revisionsOf(crowd, id), written);
  assert.deepEqual([revisionsOf(single), crowd.hosts.length], [written, 1]);
  const again = hangDisk(follower);
  await cluster.settled(cluster.putOn(leader, "k", "2"));
  await cluster.run(3_000);
  assert.deepEqual(revisionsOf(crowd, 0), written, "a relapse does not fetch them again");
  again();
});

test("forwarding: 20 streams repeat one large event → all get the later ones while the fault lasts", async (t) => {
  const world = await setUp(t);
  const { cluster, leader, follower } = world;
  const streams = Array.from({ length: 20 }, () => world.clientOf(follower).stream(WATCH, WATCH_K));
  await cluster.run(100);
  await untilForwarding(world);
  const written = [await cluster.settled(cluster.putOn(leader, "k", "x".repeat(50_000)))];
  await cluster.run(500);
  written.push(await cluster.settled(cluster.putOn(leader, "k", "1")));
  await cluster.run(16_000);
  for (const stream of streams) assert.deepEqual(revisionsOf(stream), written);
});

for (const hasOldPeers of [false, true]) {
  test(`forwarding: the alarms of a member ${hasOldPeers ? "whose peers do not accept the call → it" : "whose disk hangs → a peer"} answers`, async (t) => {
    const world = await setUp(t);
    const { cluster, follower } = world;
    const { resume } = await untilForwarding(world);
    if (hasOldPeers) {
      const { stream } = PeerLink.prototype;
      t.mock.method(PeerLink.prototype, "stream", function (_path, options) {
        cluster.time.after(100, resume);
        return stream.call(this, "/etcdserverpb.Maintenance/Unknown", options);
      });
    }
    const client = world.clientWith(BARE, follower);
    // An empty request lists the alarms. The other one disarms NOSPACE.
    for (const request of [Buffer.alloc(0), Buffer.from([8, 2, 24, 1])]) {
      const call = client.call("/etcdserverpb.Maintenance/Alarm", request);
      assert.equal(await cluster.settled(call), "ok");
    }
  });
}

test("forwarding: its link queues up while the member catches up → it pauses", async (t) => {
  const world = await setUp(t);
  const { cluster, leader, follower, other } = world;
  const { peerCalls, core } = follower.running;
  core.network.isLossy = (id) => id === leader.running.id;
  await cluster.until(() => peerCalls.forwardsTo !== undefined, "forwarding", 2_000);
  const queued = { delayMinMs: 500, delayMaxMs: 500 };
  cluster.network.setConditions(follower.host, other.host, queued);
  await cluster.run(2_000);
  assert.notEqual(peerCalls.forwardsTo, undefined, "nothing is being replicated");
  void (await world.load(world.clientOf(leader), 500));
  assert.equal(peerCalls.forwardsTo, undefined);
});

test("forwarding: the link breaks before the responses → a read is sent again, a write is not", async (t) => {
  const world = await setUp(t, 1, 5);
  const { cluster, leader, follower } = world;
  const { server } = await untilForwarding(world);
  cluster.network.setConditions(follower.host, server.host, { delayMinMs: 50, delayMaxMs: 50 });
  const client = world.clientWith(BARE, follower);
  const calls = [client.call(PUT, putOf("k"), 20_000), client.call(RANGE, getOf(false))];
  await cluster.run(70);
  cluster.network.cut(follower.host, server.host);
  const outcomes = await cluster.settled(Promise.all(calls));
  assert.deepEqual(outcomes, [errors.TimeoutDueToConnectionLost.message, "ok"]);
  assert.equal(versionOf(leader, "k"), 1);
});

test("forwarding: a write is held up on the link until its caller has gone → it is not applied", async (t) => {
  const world = await setUp(t);
  const { cluster, leader, follower } = world;
  await untilForwarding(world);
  world.isolate(follower);
  await cluster.settled(world.clientWith(BARE, follower).call(PUT, putOf("k"), 3_000));
  cluster.network.heal();
  await cluster.run(2_000);
  assert.equal(versionOf(leader, "k"), 0);
});

test("forwarding: the serving member stalls too → no call makes a second hop", async (t) => {
  const opened = t.mock.method(Forwarder.prototype, "open");
  const world = await setUp(t, 1, 5);
  const { server } = await untilForwarding(world);
  // The follower learns of that stall late, and goes on forwarding meanwhile.
  const delay = { delayMinMs: 100, delayMaxMs: 100 };
  world.cluster.network.setConditions(world.follower.host, server.host, delay);
  hangDisk(server);
  const calls = await world.load(world.clientWith(BARE, world.follower), 3_000);
  assert.deepEqual(await world.failuresOf(calls.filter((_, at) => at % 2 === 1)), [], "reads");
  assert.deepEqual(await world.failuresOf(calls.slice(60)), []);
  assert.notEqual(server.running.peerCalls.forwardsTo, undefined);
  assert.ok(opened.mock.calls.every(({ arguments: [, call] }) => originOf(call) === undefined));
});

test("forwarding: the peers lack this member's writes → nothing is forwarded", async (t) => {
  const { cluster, leader, follower, other } = await setUp(t);
  const { applied } = follower.running.core.writes;
  const spans = applied.spans.map((span) => ({ ...span, index: span.index + 1_000 }));
  for (const {
    running: { peerCalls },
  } of [leader, other]) {
    const accept = peerCalls.accept.bind(peerCalls);
    const lineage = JSON.stringify({ ...applied, spans });
    peerCalls.accept = (caller, connection) => accept({ ...caller, lineage }, connection);
  }
  cluster.network.cut(leader.host, follower.host);
  await cluster.run(3_000);
  assert.deepEqual(
    [follower.running.serving.state, follower.running.peerCalls.forwardsTo],
    ["cut off", undefined],
  );
});

for (const direction of ["requests", "responses"]) {
  test(`forwarding: the links drop large ${direction} → clients are redirected instead`, async (t) => {
    const world = await setUp(t);
    const { cluster, follower } = world;
    // As in TCP, nothing passes a segment that is lost.
    const untilLarge = (pass: (bytes: Buffer) => unknown) => {
      let isBlocked = false;
      return (bytes: Buffer) => (isBlocked ||= bytes.length > 9_000) || pass(bytes);
    };
    const { peerCalls } = follower.running;
    const connect = peerCalls.connect.bind(peerCalls);
    peerCalls.connect = (id, accept) =>
      connect(id, (link) => {
        accept(link);
        if (direction === "requests") link.write = untilLarge(link.write.bind(link));
        else link.events.onData = untilLarge(link.events.onData.bind(link.events));
      });
    hangDisk(follower);
    const client = world.clientOf(...cluster.nodes);
    assert.deepEqual(await world.failuresOf((await world.load(client, 3_000)).slice(24)), []);
    assert.deepEqual([peerCalls.forwardsTo, client.redirected > 0], [undefined, true]);
  });
}

test("forwarding: Status and the read of `endpoint health` → they describe the member that was dialed", async (t) => {
  const world = await setUp(t);
  const { cluster, leader, follower } = world;
  await untilForwarding(world);
  const revision = await cluster.settled(cluster.putOn(leader, "k", "1"));
  const client = world.clientWith(BARE, follower);
  assert.equal(await cluster.settled(client.call(STATUS, Buffer.alloc(0))), "ok");
  assert.equal(decodeHeaderOf(client.response).revision, revision - 1);
  const probe = marshal(encodeRangeRequest, { ...emptyRangeRequest(), key: "health" });
  assert.notEqual(await cluster.settled(client.call(RANGE, probe)), "ok");
});

test("forwarding: a snapshot would lack a write that its client has seen → it is refused", async (t) => {
  const world = await setUp(t);
  const { cluster, leader, follower } = world;
  cluster.network.cut(leader.host, follower.host);
  await cluster.run(1_000);
  const client = world.clientWith({ isBare: true }, follower);
  assert.equal(await cluster.settled(client.call(PUT, putOf("k"))), "ok");
  const snapshot = client.call("/etcdserverpb.Maintenance/Snapshot", Buffer.alloc(0), 20_000);
  assert.match(await cluster.settled(snapshot), /take the snapshot from another member/);
});

test("forwarding: a member restarts without its link to the leader → it accepts clients", async (t) => {
  const { cluster, clientWith, leader, follower } = await setUp(t);
  await cluster.settled(follower.stop());
  cluster.network.cut(leader.host, follower.host);
  await cluster.settled(follower.start());
  await cluster.settled(follower.running.servingReport.forwardsAtStart, 3_000);
  assert.equal(await cluster.settled(clientWith(BARE, follower).call(PUT, putOf("k"))), "ok");
});

/** Turns authentication on, with a user ann who may use the key "k". */
async function withUsers(world: World) {
  const { cluster, leader, follower } = world;
  const { auth } = leader.running;
  const change = (request: AuthRequest) =>
    cluster.settled(auth.change(request, { username: "root", authRevision: auth.store.revision }));
  const hashOf = async (text: string) => ({
    password: "",
    hashedPassword: (await cluster.settled(auth.hashPassword(text))).toString("base64"),
  });
  for (const name of ["root", "ann"]) {
    await change({ type: "userAdd", name, ...(await hashOf("pw")) });
    await change({ type: "roleAdd", name });
    await change({ type: "userGrantRole", user: name, role: name });
  }
  const perm = { permType: 2, key: Buffer.from("k"), rangeEnd: Buffer.alloc(0) };
  await change({ type: "roleGrantPermission", name: "ann", perm });
  await change({ type: "enable" });
  const logIn = async () => {
    const client = world.clientWith(BARE, follower);
    assert.equal(await cluster.settled(client.call(LOGIN, ANN)), "ok");
    const { token } = decodeMessage(AuthenticateResponseSchema, client.response);
    return world.clientWith({ isBare: true, metadata: { token } }, follower);
  };
  return { change, hashOf, logIn };
}

test("forwarding: users → the serving member decides, for the real caller", async (t) => {
  const world = await setUp(t);
  const { cluster, follower } = world;
  const { change, logIn } = await withUsers(world);
  await untilForwarding(world);
  const ann = await logIn();
  const watch = ann.stream(WATCH, WATCH_K);
  const stranger = world.clientWith({ ...BARE, peer: { certificateCommonName: "root" } }, follower);
  const strangerWatch = stranger.stream(WATCH, WATCH_K);
  assert.equal(await cluster.settled(stranger.call(PUT, putOf("k"))), errors.UserEmpty.message);
  assert.equal(await cluster.settled(ann.call(PUT, putOf("k"))), "ok");
  assert.equal(await cluster.settled(ann.call(PUT, putOf("x"))), errors.PermissionDenied.message);
  assert.equal(await cluster.settled(ann.call(STATUS, Buffer.alloc(0))), "ok");
  await change({ type: "userRevokeRole", name: "ann", role: "ann" });
  assert.equal(
    await cluster.settled(ann.call(RANGE, getOf(false))),
    errors.PermissionDenied.message,
  );
  assert.equal(revisionsOf(watch).length, 1);
  assert.match(decodeWatchResponse(watch.messages.at(-1)).cancelReason, /permission denied/);
  assert.deepEqual(
    strangerWatch.messages.map((bytes) => decodeWatchResponse(bytes).canceled),
    [true],
  );
});

test("forwarding: tokens that have expired elsewhere, or everywhere → calls and watches go on until the password changes", async (t) => {
  const world = await setUp(t, 1, 3, { auth: { simpleTokenTtlMs: 3_000 } });
  const { cluster } = world;
  const { change, hashOf, logIn } = await withUsers(world);
  const [ann, idle] = [await logIn(), await logIn()];
  const watch = idle.stream(WATCH, WATCH_K);
  for (let second = 0; second < 5; second += 1) {
    await cluster.run(1_000);
    assert.equal(await cluster.settled(ann.call(RANGE, getOf(true))), "ok");
  }
  await untilForwarding(world);
  assert.equal(await cluster.settled(ann.call(PUT, putOf("k"))), "ok");
  assert.equal(await cluster.settled(idle.call(PUT, putOf("k"))), errors.InvalidAuthToken.message);
  await change({ type: "userChangePassword", name: "ann", ...(await hashOf("new")) });
  await cluster.run(200);
  assert.equal(await cluster.settled(ann.call(PUT, putOf("k"))), errors.InvalidAuthToken.message);
  assert.equal(revisionsOf(watch).length, 1);
});

for (const place of ["served here", "forwarded", "moved to a peer"] as const) {
  test(`watch, ${place}: its user gets a new password → the stream ends before the next event`, async (t) => {
    const world = await setUp(t);
    const { cluster, leader } = world;
    const { change, hashOf, logIn } = await withUsers(world);
    if (place === "forwarded") await untilForwarding(world);
    const watch = (await logIn()).stream(WATCH, WATCH_K);
    await cluster.run(200);
    if (place === "moved to a peer") await untilForwarding(world);
    const put = async (): Promise<void> => {
      const client = world.clientWith(BARE, leader);
      const login = { name: "root", password: "new" };
      await cluster.settled(client.call(LOGIN, encodeMessage(AuthenticateRequestSchema, login)));
      const { token } = decodeMessage(AuthenticateResponseSchema, client.response);
      const root = world.clientWith({ isBare: true, metadata: { token } }, leader);
      assert.equal(await cluster.settled(root.call(PUT, putOf("k"))), "ok");
      await cluster.run(1_000);
    };
    await change({ type: "userChangePassword", name: "root", ...(await hashOf("new")) });
    await put();
    assert.equal(revisionsOf(watch).length, 1);
    await change({ type: "userChangePassword", name: "ann", ...(await hashOf("new")) });
    await put();
    assert.equal(revisionsOf(watch).length, 1);
    // The client reopens the stream after Unavailable, and its old token is refused.
    assert.match(decodeWatchResponse(watch.messages.at(-1)).cancelReason, /invalid auth token/);
  });
}

test("forwarding: a password came over TLS, and the peer link has none → it stays here", async (t) => {
  const world = await setUp(t);
  await withUsers(world);
  await untilForwarding(world);
  const opened = t.mock.method(Forwarder.prototype, "open");
  const client = world.clientWith({ ...BARE, peer: { isTls: true } }, world.follower);
  assert.notEqual(await world.cluster.settled(client.call(LOGIN, ANN)), "ok");
  assert.equal(opened.mock.callCount(), 0);
});

test("health: a member forwards, or is slow → it is reported until its disk or link is back", async (t) => {
  const world = await setUp(t);
  const { cluster, follower } = world;
  const { resume } = await untilForwarding(world);
  await prove(observe(cluster), "forwarding", { says: /disk hangs/, remedy: resume });
  const { network } = follower.running.core;
  await prove(observe(cluster), "slow-member", {
    cause: () => (network.isLossy = (id) => id === follower.running.leader),
    says: new RegExp(`forwards its clients' calls to ${world.other.host}`),
    remedy: () => (network.isLossy = () => false),
  });
});

test("forwarding: waiters for a lock → one that gives up leaves, and one outlives the serving member", async (t) => {
  const world = await setUp(t);
  const { cluster, leader, follower, other } = world;
  for (const id of [6n, 7n, 8n]) await world.grant(id);
  cluster.network.cut(leader.host, follower.host);
  await cluster.run(3_000);
  const lock = (lease: bigint, timeoutMs = 60_000) => {
    const request = encodeMessage(LockRequestSchema, { name: Buffer.from("l"), lease });
    return world.clientWith(BARE, follower).call("/v3lockpb.Lock/Lock", request, timeoutMs);
  };
  assert.equal(await cluster.settled(lock(6n)), "ok");
  assert.notEqual(await cluster.settled(lock(7n, 500)), "ok");
  const waiter = lock(8n);
  await cluster.run(200);
  assert.deepEqual([versionOf(leader, "l/7"), versionOf(leader, "l/8")], [0, 1]);
  cluster.network.heal();
  await cluster.run(2_000);
  other.crash();
  await cluster.settled(cluster.propose(leader, { kind: "leaseRevoke", leaseRevoke: { id: 6n } }));
  assert.equal(await cluster.settled(waiter), "ok");
});

test("forwarding: authentication is turned off and on meanwhile → an old token stays revoked", async (t) => {
  const world = await setUp(t);
  const { change, logIn } = await withUsers(world);
  const ann = await logIn();
  await untilForwarding(world);
  await change({ type: "disable" });
  await change({ type: "enable" });
  await world.cluster.run(200);
  assert.equal(
    await world.cluster.settled(ann.call(PUT, putOf("k"))),
    errors.InvalidAuthToken.message,
  );
});

test("forwarding: the member is removed while its link is open → its calls are no longer served", async (t) => {
  const world = await setUp(t);
  const { cluster, leader, follower, other } = world;
  await untilForwarding(world);
  for (const { running } of [leader, other])
    running.isRemovedMember = (id) => id === follower.running.id;
  const client = world.clientWith(BARE, follower);
  assert.notEqual(await cluster.settled(client.call(RANGE, getOf(false))), "ok");
});

test("forwarding: a watch's next revision is compacted on the peers → it waits for its member, but not for ever", async (t) => {
  const { cluster, clientWith, compact, leader, follower } = await setUp(t);
  const watch = clientWith(BARE, follower).stream(WATCH, WATCH_K);
  hangDisk(follower);
  await compact(leader, await cluster.settled(cluster.putOn(leader, "other", "1")));
  await cluster.run(25_000);
  assert.deepEqual([watch.hosts.length, watch.messages.length], [1, 1]);
  await cluster.run(10_000);
  assert.equal(watch.hosts.length, 2);
});

const MIB = 1024 * 1024;

test("forwarding: more requests than its memory holds → the rest wait in the member, and follow", async (t) => {
  const world = await setUp(t);
  const { cluster, follower } = world;
  await untilForwarding(world);
  const opened = t.mock.method(Forwarder.prototype, "open");
  const client = world.clientWith(BARE, follower);
  const request = marshal(encodeRangeRequest, { ...emptyRangeRequest(), key: "k".repeat(MIB) });
  const calls = Array.from({ length: 40 }, () => client.call(RANGE, request));
  assert.equal(opened.mock.callCount(), TAKEN_BYTES_MAX / MIB);
  assert.deepEqual(await cluster.settled(Promise.all(calls)), Array(40).fill("ok"));
});

test("forwarding: a client does not read a large response → the rest stays on the serving member", async (t) => {
  const world = await setUp(t);
  const { cluster, caller, leader, follower } = world;
  for (let at = 0; at < 40; at += 1) {
    const put = { ...emptyPutRequest(), key: `big/${at}`, value: Buffer.alloc(MIB / 10) };
    assert.equal(
      await cluster.settled(world.clientOf(leader).call(PUT, marshal(encodePutRequest, put))),
      "ok",
    );
  }
  await untilForwarding(world);
  const pushed = t.mock.method(ResponseRelay.prototype, "push");
  const received = () => pushed.mock.calls.reduce((sum, one) => sum + one.arguments[0].length, 0);
  let isReading = false;
  const call = new LocalCall(
    { path: RANGE, method: caller.methodsOf(follower).get(RANGE) },
    { peer: { address: "client", isTls: false }, metadata: [], deadlineMs: Infinity },
    { onMessageStart() {}, onChunk: () => isReading, onStatus() {} },
  );
  call.request(
    marshal(encodeRangeRequest, { ...emptyRangeRequest(), key: "big/", rangeEnd: "big0" }),
  );
  await cluster.run(2_000);
  assert.ok(received() > 0 && received() <= MIB / 2, `${received()} bytes came`);
  isReading = true;
  call.drained();
  await cluster.until(() => call.isOver, "the whole response");
  assert.ok(received() > 4 * MIB);
});

test("forwarding: one client leaves 160 MB of responses unread → another's calls go on", async (t) => {
  const world = await setUp(t);
  const { cluster, caller, leader, follower } = world;
  await cluster.settled(cluster.putOn(leader, "big", "x".repeat(MIB)));
  await untilForwarding(world);
  const txnOf = (key: string) => {
    const get = { kind: "range", range: { ...emptyRangeRequest(), key } };
    return marshal(encodeTxnRequest, { compare: [], success: Array(8).fill(get), failure: [] });
  };
  const path = "/etcdserverpb.KV/Txn";
  for (let count = 0; count < 20; count += 1) {
    new LocalCall(
      { path, method: caller.methodsOf(follower).get(path) },
      { peer: { address: "client", isTls: false }, metadata: [], deadlineMs: Infinity },
      { onMessageStart() {}, onChunk: () => false, onStatus() {} },
    ).request(txnOf("big"));
  }
  await cluster.run(100);
  const client = world.clientWith(BARE, follower);
  assert.deepEqual(
    await world.failuresOf([client.call(PUT, putOf("k")), client.call(path, txnOf("k"))]),
    [],
  );
});

test("forwarding: a fenced member → passes on no write, even while its store is repaired", async (t) => {
  const world = await setUp(t);
  const { cluster, follower } = world;
  const client = world.clientWith(BARE, follower);
  const put = () => cluster.settled(client.call(PUT, putOf("k")));
  follower.running.fleet.fence("another side serves");
  assert.notEqual(await put(), "ok");
  const [, resume] = FAULTS["a follower is being repaired"](world);
  const outcome = await put();
  resume();
  assert.notEqual(outcome, "ok");
  assert.equal(await cluster.settled(cluster.getOn(world.leader, "k")), undefined);
});

test("forwarding: the other members are fenced → they propose no forwarded write", async (t) => {
  const world = await setUp(t);
  const { cluster, follower, leader, other } = world;
  const { resume } = await untilForwarding(world);
  const proposals = [leader, other].map(({ running }) => {
    running.fleet.fence("another side serves");
    return t.mock.method(running.core.proposer, "propose").mock;
  });
  const outcome = await cluster.settled(world.clientWith(BARE, follower).call(PUT, putOf("k")));
  resume();
  assert.notEqual(outcome, "ok");
  for (const { calls } of proposals)
    assert.ok(calls.every((call) => call.arguments[0].kind !== "put"));
});
