import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import { encodeRangeRequest, emptyRangeRequest, marshal } from "#wire";
import { RpcFixture } from "../../../test/support/fixtures/rpc.ts";
import { Gate } from "./gate.ts";

const EMPTY = Buffer.alloc(0);
const WANTS_LEADER = ["hasleader", "true"];
const range = (serializable: boolean) =>
  marshal(encodeRangeRequest, { ...emptyRangeRequest(), key: "a", serializable });
const NO_LEADER = { code: 14, message: "etcdserver: no leader" };
const NOT_FOR_LEARNER = { code: 9, message: "etcdserver: rpc not supported for learner" };

test("Gate: without a leader, only unary calls with hasleader are refused (FR-21)", async () => {
  const rpc = new RpcFixture();
  rpc.member.lead(0n);
  const refused = await rpc.call("KV/Range", range(true), WANTS_LEADER);
  assert.deepEqual({ code: refused.code, message: refused.message }, NO_LEADER);
  assert.equal((await rpc.call("KV/Range", range(true))).code, 0);
  assert.equal((await rpc.call("KV/Range", range(true), ["hasleader", "no"])).code, 0);
  rpc.member.lead(3n);
  assert.equal((await rpc.call("KV/Range", range(true), WANTS_LEADER)).code, 0);
});

test("Gate: a hasleader stream opened during a short election is admitted and stays open (FR-21)", async () => {
  const rpc = new RpcFixture();
  rpc.member.lead(0n);
  await rpc.pass(1_999);
  const watch = rpc.stream("Watch/Watch", WANTS_LEADER);
  await rpc.settle();
  rpc.member.lead(3n);
  await rpc.pass(5_000);
  assert.equal(watch.end, undefined);
});

test("Gate: a new hasleader stream is refused after two election timeouts without a leader (FR-21)", async () => {
  const rpc = new RpcFixture();
  rpc.member.lead(0n);
  await rpc.pass(2_000);
  const watch = rpc.stream("Watch/Watch", WANTS_LEADER);
  await rpc.settle();
  assert.deepEqual(watch.end, NO_LEADER);
});

test("Gate: only hasleader streams end after three election timeouts without a leader (FR-21)", async () => {
  const rpc = new RpcFixture();
  const watch = rpc.stream("Watch/Watch", WANTS_LEADER);
  const renewals = rpc.stream("Lease/LeaseKeepAlive", WANTS_LEADER);
  const patient = rpc.stream("Watch/Watch");
  await rpc.settle();
  rpc.member.lead(0n);
  await rpc.pass(2_999);
  assert.equal(watch.end, undefined);
  await rpc.pass(1);
  assert.deepEqual(watch.end, NO_LEADER);
  assert.deepEqual(renewals.end, NO_LEADER);
  assert.equal(patient.end, undefined);
  assert.equal(rpc.member.watchesClosed, 1);
});

test("Gate: a new leader keeps hasleader streams open and resets the timeout (FR-21)", async () => {
  const rpc = new RpcFixture();
  const watch = rpc.stream("Watch/Watch", WANTS_LEADER);
  await rpc.settle();
  rpc.member.lead(0n);
  await rpc.pass(2_000);
  rpc.member.lead(3n);
  await rpc.pass(5_000);
  rpc.member.lead(0n);
  await rpc.pass(2_000);
  assert.equal(watch.end, undefined);
  await rpc.pass(1_000);
  assert.deepEqual(watch.end, NO_LEADER);
});

test("Gate: a hasleader stream that its client canceled is closed only once (FR-21)", async () => {
  const rpc = new RpcFixture();
  const watch = rpc.stream("Watch/Watch", WANTS_LEADER);
  await rpc.settle();
  watch.call.cancel();
  await rpc.settle();
  assert.equal(rpc.member.watchesClosed, 1);
  rpc.member.lead(0n);
  await rpc.pass(3_000);
  assert.equal(rpc.member.watchesClosed, 1);
});

test("Gate: stops listening for leader changes at shutdown (FR-21)", () => {
  const rpc = new RpcFixture();
  assert.equal(rpc.member.leaderListeners, 1);
  rpc.member.lead(0n);
  rpc.services.drain();
  assert.equal(rpc.member.leaderListeners, 0);
});

// Regression: calls failed with DataLoss, so clients gave up although other members were healthy.
// Open watches stayed silent, and the health service said SERVING.
const QUARANTINED = {
  code: 14,
  message: "etcdserver: member is quarantined, its data is in doubt",
};

test("Gate: a quarantined member fails calls and open streams with Unavailable until repaired", async () => {
  const rpc = new RpcFixture();
  const { member } = rpc;
  const streams = [rpc.stream("Watch/Watch"), rpc.stream("Lease/LeaseKeepAlive")];
  await rpc.settle();
  member.isQuarantined = true;
  const { code, message } = await rpc.call("KV/Range", range(true));
  assert.deepEqual({ code, message }, QUARANTINED);
  await rpc.pass(1_000);
  streams.push(rpc.stream("Watch/Watch"));
  await rpc.settle();
  for (const stream of streams) assert.deepEqual(stream.end, QUARANTINED);
  assert.equal((await rpc.call("Maintenance/Status", EMPTY)).code, 0);
  member.isQuarantined = false;
  assert.equal((await rpc.call("KV/Range", range(true))).code, 0);
});

test("Watch: a create request on an open stream of a quarantined member → the stream ends at once", async () => {
  const rpc = new RpcFixture();
  const stream = rpc.stream("Watch/Watch");
  await rpc.settle();
  rpc.member.isQuarantined = true;
  // create_request { key: "k" }
  stream.call.send(Buffer.from("0a030a016b", "hex"));
  await rpc.settle();
  assert.deepEqual(stream.end, QUARANTINED);
});

test("Gate: users and roles → refused by a quarantined member, but served under a cluster-wide alarm", async () => {
  const rpc = new RpcFixture();
  rpc.member.isQuarantined = true;
  for (const name of ["UserList", "UserGet", "RoleList", "RoleGet", "RoleAdd", "AuthDisable"]) {
    const { code, message } = await rpc.call(`Auth/${name}`, EMPTY);
    assert.deepEqual({ code, message }, QUARANTINED, name);
  }
  assert.equal((await rpc.call("Auth/AuthStatus", EMPTY)).code, 0);
  rpc.member.alarmsSet = [{ memberId: 0n, alarm: 2 }];
  assert.equal((await rpc.call("Auth/UserList", EMPTY)).code, 0);
});

test("Gate: a read in progress when quarantine begins also fails with Unavailable", async () => {
  const rpc = new RpcFixture();
  rpc.member.readIndex = (waiter) => {
    rpc.member.isQuarantined = true;
    waiter.refused(errors.Corrupt);
  };
  const { code, message } = await rpc.call("KV/Range", range(false));
  assert.deepEqual({ code, message }, QUARANTINED);
});

test("Gate: a cluster-wide CORRUPT alarm gives DataLoss, as in etcd, and streams stay open (MA-02)", async () => {
  const rpc = new RpcFixture();
  const watch = rpc.stream("Watch/Watch");
  await rpc.settle();
  rpc.member.isQuarantined = true;
  rpc.member.alarmsSet = [{ memberId: 0n, alarm: 2 }];
  assert.equal((await rpc.call("KV/Range", range(true))).code, 15);
  await rpc.pass(1_000);
  assert.equal(watch.end, undefined);
});

test("HealthService: reports NOT_SERVING during quarantine, also to watchers (HE-01)", async () => {
  const rpc = new RpcFixture();
  const told: number[] = [];
  const request = Buffer.alloc(0);
  const watch = rpc.client.stream("/grpc.health.v1.Health/Watch", {});
  watch.onMessage = (message) => told.push(message[1] as number);
  watch.send(request);
  const check = async (): Promise<number | undefined> => {
    let status: number | undefined;
    rpc.client.unary("/grpc.health.v1.Health/Check", request, (_code, _text, response) => {
      status = response?.[1];
    });
    await rpc.settle();
    return status;
  };
  assert.equal(await check(), 1);
  rpc.member.isQuarantined = true;
  assert.equal(await check(), 2);
  await rpc.pass(1_000);
  rpc.member.isQuarantined = false;
  await rpc.pass(2_000);
  assert.deepEqual(told, [1, 2, 1]);
});

test("Gate: a learner serves only Status and serializable ranges (FR-25)", async () => {
  const rpc = new RpcFixture();
  rpc.member.isLearner = true;
  assert.equal((await rpc.call("Maintenance/Status", EMPTY)).code, 0);
  assert.equal((await rpc.call("KV/Range", range(true))).code, 0);
  const refused: [string, Buffer][] = [
    ["KV/Range", range(false)],
    ["KV/Put", EMPTY],
    ["KV/Txn", EMPTY],
    ["Cluster/MemberList", EMPTY],
    ["Maintenance/Defragment", EMPTY],
    ["Maintenance/HashKV", EMPTY],
    ["Maintenance/Alarm", EMPTY],
    ["Lease/LeaseGrant", EMPTY],
  ];
  for (const [path, request] of refused) {
    const { code, message } = await rpc.call(path, request);
    assert.deepEqual({ code, message }, NOT_FOR_LEARNER, path);
  }
});

test("Gate: a replica that has caught up is admitted like a voter", async () => {
  const rpc = new RpcFixture();
  rpc.member.isLearner = true;
  rpc.member.replica.isServing = true;
  assert.equal((await rpc.call("Cluster/MemberList", EMPTY)).code, 0);
});

test("Gate: a learner refuses all streams except Snapshot (FR-25)", async () => {
  const rpc = new RpcFixture();
  rpc.member.isLearner = true;
  for (const path of ["Watch/Watch", "Lease/LeaseKeepAlive", "KV/RangeStream"]) {
    const stream = rpc.stream(path);
    stream.call.send(EMPTY);
    await rpc.settle();
    assert.deepEqual(stream.end, NOT_FOR_LEARNER, path);
  }
  Object.assign(rpc.member, { snapshot: () => new Promise(() => {}) });
  const snapshot = rpc.stream("Maintenance/Snapshot");
  snapshot.call.send(EMPTY);
  await rpc.settle();
  assert.equal(snapshot.end, undefined);
});

test("Gate: a promoted learner serves all calls (FR-25)", async () => {
  const rpc = new RpcFixture();
  rpc.member.isLearner = true;
  assert.equal((await rpc.call("Cluster/MemberList", EMPTY)).code, 9);
  rpc.member.isLearner = false;
  assert.equal((await rpc.call("Cluster/MemberList", EMPTY)).code, 0);
});

const RETRIES = ["client-api-version", "3.7"];
const REDIRECTED = { code: 14, message: "there is no connection available" };

test("Gate: a learner that will be promoted → any client's watch ends so that it is reopened", async () => {
  const rpc = new RpcFixture();
  rpc.member.isLearner = true;
  rpc.member.stall = "catching up";
  const watch = rpc.stream("Watch/Watch");
  await rpc.settle();
  assert.deepEqual(watch.end, REDIRECTED);
});

test("Gate: a cut-off member redirects only what needs the cluster, and keeps `no leader`", async () => {
  const rpc = new RpcFixture();
  rpc.member.stall = "cut off";
  rpc.member.lead(0n);
  const textOf = async (path: string, request: Buffer, metadata = RETRIES) =>
    (await rpc.call(path, request, metadata)).message;
  assert.equal(await textOf("KV/Put", EMPTY, [...RETRIES, ...WANTS_LEADER]), NO_LEADER.message);
  assert.equal(await textOf("KV/Range", range(true)), "");
  assert.equal(await textOf("Maintenance/Status", EMPTY), "");
  assert.equal(await textOf("Cluster/MemberList", EMPTY), "");
  assert.equal(rpc.client.isClosed, false);
  const texts: string[] = [];
  rpc.client.unary("/etcdserverpb.KV/Range", range(false), (_, text) => texts.push(text), {
    metadata: RETRIES,
  });
  await rpc.settle();
  await rpc.pass(50);
  assert.deepEqual(
    [texts, rpc.client.isClosed, rpc.services.forwardedOrRedirected()],
    [[REDIRECTED.message], true, 1],
  );
});

for (const [agent, metadata, refusal] of [
  ["holdfast", RETRIES, REDIRECTED.message],
  ["grpc-go/1.70.0", [], "unprocessed"],
] as const) {
  test(`Gate: a write of ${agent} returns to a quarantined member → it was redirected, and is now told why`, async () => {
    const rpc = new RpcFixture();
    rpc.member.isQuarantined = true;
    const texts: string[] = [];
    const put = async (timeoutMs: number): Promise<void> => {
      const done = (_code, text, _bytes, call) =>
        texts.push(call.isUnprocessed ? "unprocessed" : text);
      rpc.client.unary("/etcdserverpb.KV/Put", EMPTY, done, { metadata, timeoutMs });
      await rpc.settle();
      await rpc.pass(50);
    };
    rpc.connect(agent);
    await put(5_000);
    rpc.connect(agent);
    await rpc.pass(250);
    assert.equal(rpc.client.http2.canOpenStream, false, "the next handshake is delayed");
    await rpc.pass(50);
    await put(4_650);
    assert.deepEqual(texts, [refusal, QUARANTINED.message]);
  });
}

test("Gate: a client polls a quarantined member without a deadline → each poll is redirected at once", async () => {
  const rpc = new RpcFixture();
  rpc.member.isQuarantined = true;
  for (let poll = 0; poll < 5; poll += 1) {
    assert.equal((await rpc.call("KV/Range", range(false), RETRIES)).message, REDIRECTED.message);
    await rpc.pass(1_000);
  }
});

test("Gate: a slow election → a stream that requires a leader is no longer invited to reopen", async () => {
  const { member, time } = new RpcFixture();
  const gate = new Gate({ member, clock: time, timers: time, electionTimeoutMs: 1_000 });
  member.lead(0n);
  time.advance(1_400);
  assert.equal(gate.mayReopen, true);
  time.advance(100);
  assert.equal(gate.mayReopen, false);
  member.lead(2n);
  member.lead(0n);
  assert.equal(gate.mayReopen, true, "the next election has only begun");
});

for (const [state, outcome, refused] of [
  [{ stall: "cut off" }, "none is refused", 0],
  [{ isQuarantined: true }, "GOAWAY refuses them", 3],
] as const) {
  test(`Gate: calls of gRPC's C core at a member with ${JSON.stringify(state)} → ${outcome}`, async () => {
    const rpc = new RpcFixture();
    Object.assign(rpc.member, state);
    rpc.connect("grpc-c/29.0.0");
    const read = () =>
      rpc.client.unary("/etcdserverpb.KV/Range", range(false), () => undefined, {
        timeoutMs: 5_000,
      });
    const calls = [read(), read(), read()];
    for (let step = 0; step < 5; step += 1) await rpc.pass(40);
    assert.deepEqual(
      [calls.filter((call) => call.isUnprocessed).length, rpc.services.forwardedOrRedirected()],
      [refused, refused],
    );
  });
}
