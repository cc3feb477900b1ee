import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { Code, EtcdError, errors, RATE_QUOTA_EXCEEDED } from "#errors";
import { GRPC_LIMITS_DEFAULT } from "#grpc";
import { ClientError } from "./error.ts";
import { QUOTA_WAIT_MS_MAX, SEND_BYTES_IN_FLIGHT_MAX, SUSPECT_MS } from "./limits.ts";
import type { CallOptions } from "./types.ts";
import {
  type Behavior,
  headerAnswer,
  rangeAnswer,
  World,
} from "../../../test/support/fixtures/client.ts";

const CHANGED: Behavior = errors.LeaderChanged;

function failure(promise: Promise<unknown>): Promise<ClientError> {
  return promise.then(
    () => assert.fail("it succeeded"),
    (error: unknown) => {
      assert.ok(error instanceof ClientError, String(error));
      return error;
    },
  );
}

test("UnaryCall: a read is retried on other endpoints at once after UNAVAILABLE (FR-34)", async () => {
  const world = new World(3);
  await world.connectAll();
  let refusals = 2;
  for (const server of world.servers) {
    server.behavior = () => {
      refusals -= 1;
      return refusals >= 0 ? CHANGED : rangeAnswer("at last");
    };
  }
  const beganMs = world.time.monotonicMs();
  const { kvs } = await world.end(world.client.kv.get("k"));
  assert.equal(kvs[0]?.value.toString(), "at last");
  assert.equal(world.time.monotonicMs(), beganMs);
  assert.deepEqual(
    world.servers.map(({ asked }) => asked.length),
    [1, 1, 1],
  );
  world.client.close();
});

test("UnaryCall: a read is retried with backoff until its deadline (FR-34)", async () => {
  const world = new World(2, { timeoutMs: 4_000 });
  for (const server of world.servers) server.behavior = () => CHANGED;
  const error = await world.end(failure(world.client.kv.get("k")));
  assert.equal(error.code, Code.DEADLINE_EXCEEDED);
  assert.equal(error.message, "context deadline exceeded: etcdserver: leader changed");
  assert.equal(error.id, "DeadlineExceeded");
  assert.equal(error.detail, "etcdserver: leader changed");
  const [one, two] = world.servers.map(({ asked }) => asked.length) as [number, number];
  assert.ok(one + two > 6 && one + two < 40 && Math.abs(one - two) <= 1, `${one} and ${two}`);
  world.client.close();
});

for (const refusal of [errors.LeaderChanged, errors.Timeout]) {
  test(`UnaryCall: a write is not retried after "${refusal.message}" (FR-34)`, async () => {
    const world = new World(3);
    for (const server of world.servers) server.behavior = () => refusal;
    const error = await world.end(failure(world.client.kv.put("k", "v")));
    assert.equal(error.message, refusal.message);
    assert.equal(error.code, Code.UNAVAILABLE);
    assert.equal(world.asked.length, 1);
    world.client.close();
  });
}

test("UnaryCall: a write is not retried if its connection breaks in flight (FR-34)", async () => {
  const world = new World(2);
  for (const server of world.servers) server.behavior = () => "silence";
  const ended = failure(world.client.kv.put("k", "v"));
  await world.untilTrue(() => world.asked.length === 1);
  for (const server of world.servers) if (server.asked.length === 1) server.kill();
  const error = await world.end(ended);
  assert.equal(error.code, Code.UNAVAILABLE);
  assert.equal(error.isUnprocessed, false);
  await world.pass(2_000);
  assert.equal(world.asked.length, 1);
  world.client.close();
});

test("UnaryCall: a write that a server rejected unread is retried elsewhere (FR-34)", async () => {
  const world = new World(2);
  const http2 = { ...GRPC_LIMITS_DEFAULT.http2, queuedBytesRefuse: -1 };
  for (const server of world.servers) server.behavior = () => headerAnswer();
  world.server(0).restart({ limits: { http2 } });
  for (let count = 0; count < 4; count += 1) await world.end(world.client.kv.put("k", "v"));
  assert.equal(world.server(0).asked.length, 0);
  assert.equal(world.server(1).asked.length, 4);
  world.client.close();
});

test("UnaryCall: a write is retried after gRPC's no-connection errors (FR-34)", async () => {
  const world = new World(1);
  const behaviors: Behavior[] = [
    { code: Code.UNAVAILABLE, message: "there is no connection available" },
    { code: Code.UNAVAILABLE, message: "there is no address available" },
    headerAnswer(),
  ];
  world.server(0).behavior = () => behaviors.shift() ?? "silence";
  await world.end(world.client.kv.put("k", "v"));
  assert.deepEqual(world.asked, ["Put", "Put", "Put"]);
  world.client.close();
});

test("UnaryCall: a call that a learner rejects goes to another member (FR-25, FR-34)", async () => {
  const world = new World(2);
  world.server(0).behavior = () => errors.NotSupportedForLearner;
  world.server(1).behavior = () => headerAnswer();
  for (let count = 0; count < 4; count += 1) await world.end(world.client.kv.put("k", "v"));
  assert.equal(world.server(1).asked.length, 4);
  assert.ok(world.server(0).asked.length <= 1);
  world.client.close();
});

test("UnaryCall: a write with isRepeatable is retried like a read", async () => {
  const world = new World(1);
  const behaviors: Behavior[] = [CHANGED, headerAnswer()];
  world.server(0).behavior = () => behaviors.shift() ?? "silence";
  await world.end(world.client.kv.put("k", "v", { isRepeatable: true }));
  assert.deepEqual(world.asked, ["Put", "Put"]);
  world.client.close();
});

test("UnaryCall: a repeatable write is retried after a server-side timeout", async () => {
  const world = new World(1);
  const behaviors: Behavior[] = [errors.DeadlineExceeded, headerAnswer()];
  world.server(0).behavior = () => behaviors.shift() ?? "silence";
  await world.end(world.client.kv.put("k", "v", { isRepeatable: true }));
  assert.deepEqual(world.asked, ["Put", "Put"]);
  world.client.close();
});

test("UnaryCall: a read is retried on other members if one returns DATA_LOSS", async () => {
  // Regression: older Holdfast members return DATA_LOSS during repair, so one read in three failed.
  const world = new World(3);
  await world.connectAll();
  world.server(0).behavior = () => errors.Corrupt;
  await world.end(Promise.all(Array.from({ length: 9 }, () => world.client.kv.get("k"))));
  assert.ok(world.server(0).asked.length > 0);
  world.client.close();
});

test("UnaryCall: after DATA_LOSS a read tries each member once; a write is not retried", async () => {
  const world = new World(3);
  await world.connectAll();
  for (const server of world.servers) server.behavior = () => errors.Corrupt;
  assert.equal((await world.end(failure(world.client.kv.get("k")))).id, "Corrupt");
  assert.deepEqual(
    world.servers.map(({ asked }) => asked.length),
    [1, 1, 1],
  );
  assert.equal((await world.end(failure(world.client.kv.put("k", "v")))).id, "Corrupt");
  assert.equal(world.asked.length, 4);
  const named = world.client.kv.get("k", { endpoint: "s0:1" });
  assert.equal((await world.end(failure(named))).code, Code.DATA_LOSS);
  assert.equal(world.asked.length, 5);
  world.client.close();
});

test("UnaryCall: other errors fail the call at once", async () => {
  const world = new World(2);
  for (const server of world.servers) server.behavior = () => errors.Compacted;
  const error = await world.end(failure(world.client.kv.get("k", { revision: 1 })));
  assert.equal(error.id, "Compacted");
  assert.equal(world.asked.length, 1);
  world.client.close();
});

test("UnaryCall: fails with DEADLINE_EXCEEDED if the server does not respond (FR-33)", async () => {
  const world = new World(1);
  world.server(0).behavior = () => "silence";
  await world.connectAll();
  const beganMs = world.time.monotonicMs();
  const error = await world.end(failure(world.client.kv.get("k", { timeoutMs: 1_000 })));
  assert.equal(error.code, Code.DEADLINE_EXCEEDED);
  const tookMs = world.time.monotonicMs() - beganMs;
  assert.ok(tookMs >= 1_000 && tookMs <= 1_200, `${tookMs} ms`);
  world.client.close();
});

test("UnaryCall: DEADLINE_EXCEEDED lists the connection errors if no server is up", async () => {
  const world = new World(2);
  for (const server of world.servers) server.isDown = true;
  const error = await world.end(failure(world.client.kv.put("k", "v", { timeoutMs: 1_000 })));
  assert.equal(error.code, Code.DEADLINE_EXCEEDED);
  assert.match(error.detail ?? "", /ECONNREFUSED; .*ECONNREFUSED/);
  assert.match(
    error.message,
    /^context deadline exceeded: http:..s0:1: .*ECONNREFUSED; http:..s1:1/,
  );
  assert.equal(error.isUnprocessed, true);
  world.client.close();
});

test("UnaryCall: with failFast, fails with UNAVAILABLE at once if no server is up", async () => {
  const world = new World(2);
  for (const server of world.servers) server.isDown = true;
  const beganMs = world.time.monotonicMs();
  const error = await world.end(failure(world.client.kv.put("k", "v", { failFast: true })));
  assert.equal(error.code, Code.UNAVAILABLE);
  assert.equal(error.isUnprocessed, true);
  assert.equal(world.time.monotonicMs(), beganMs);
  world.client.close();
});

test("defragment: without a timeout, fails at once if the member is down", async () => {
  // Regression: `defrag` waited forever for that member and never reached the next.
  const world = new World(1);
  world.server(0).isDown = true;
  const member = world.client.at("http://s0:1");
  assert.equal((await world.end(failure(member.defragment()))).code, Code.UNAVAILABLE);
  const limited = failure(member.defragment({ timeoutMs: 1_000 }));
  assert.equal((await world.end(limited)).code, Code.DEADLINE_EXCEEDED);
  world.client.close();
});

test("UnaryCall: can be aborted before it starts, while it waits and in flight", async () => {
  const world = new World(1);
  const control = new AbortController();
  world.server(0).isDown = true;
  const waiting = failure(world.client.kv.get("k", { signal: control.signal }));
  await world.settle();
  control.abort();
  assert.equal((await world.end(waiting)).message, "context canceled");
  const before = await failure(world.client.kv.get("k", { signal: control.signal }));
  assert.equal(before.code, Code.CANCELLED);
  world.server(0).isDown = false;
  world.server(0).behavior = () => "silence";
  const second = new AbortController();
  const underWay = failure(world.client.kv.get("k", { signal: second.signal }));
  await world.untilTrue(() => world.asked.length === 1);
  second.abort();
  assert.equal((await world.end(underWay)).message, "context canceled");
  await world.settle();
  assert.equal(world.server(0).cancelled, 1);
  world.client.close();
});

test("UnaryCall: a write without a timeout is never sent if aborted while it waits", async () => {
  // Regression: the aborted write stayed queued, and was sent when a server came back.
  const world = new World(1);
  world.server(0).isDown = true;
  const control = new AbortController();
  const options = { timeoutMs: Number.POSITIVE_INFINITY, signal: control.signal };
  const put = failure(world.client.kv.put("k", "old", options));
  await world.settle();
  control.abort();
  assert.equal((await put).message, "context canceled");
  world.server(0).isDown = false;
  await world.end(world.client.kv.get("k"));
  await world.settle();
  assert.deepEqual(world.asked, ["Range"]);
  world.client.close();
});

test("UnaryCall: a request above sendBytesMax is not sent", async () => {
  const world = new World(1, { sendBytesMax: 100 });
  const error = await failure(world.client.kv.put("k", Buffer.alloc(200)));
  assert.equal(error.code, Code.RESOURCE_EXHAUSTED);
  assert.match(error.message, /^trying to send message larger than max \(\d+ vs. 100\)$/);
  assert.equal(world.server(0).opened, 0);
  world.client.close();
});

test("UnaryCall: a response above receiveBytesMax is rejected (FR-01)", async () => {
  const world = new World(1, { receiveBytesMax: 100 });
  world.server(0).behavior = () => rangeAnswer("x".repeat(200));
  const error = await world.end(failure(world.client.kv.get("k")));
  assert.equal(error.code, Code.RESOURCE_EXHAUSTED);
  assert.match(error.message, /larger than max/);
  world.client.close();
});

test("UnaryCall: a malformed response fails with INTERNAL, and later calls work", async () => {
  const world = new World(1);
  world.server(0).behavior = () => Buffer.from([0xff, 0xff, 0xff]);
  const error = await world.end(failure(world.client.kv.get("k")));
  assert.equal(error.code, Code.INTERNAL);
  world.server(0).behavior = () => rangeAnswer("v");
  await world.end(world.client.kv.get("k"));
  world.client.close();
});

test("Client.close: fails a call that is backing off at once", async () => {
  const world = new World(1);
  world.server(0).behavior = () => CHANGED;
  const waiting = failure(world.client.kv.get("k"));
  await world.untilTrue(() => world.asked.length === 5);
  await world.settle();
  world.client.close();
  assert.equal((await waiting).message, "grpc: the client connection is closing");
});

test("Client.close: fails waiting and in-flight calls, and closes all connections", async () => {
  const world = new World(2);
  world.server(0).behavior = () => "silence";
  world.server(1).isDown = true;
  const underWay = failure(world.client.kv.get("k"));
  const pinned = failure(world.client.at("http://s1:1").status());
  await world.untilTrue(() => world.asked.length === 1);
  world.client.close();
  assert.equal((await world.end(pinned)).message, "grpc: the client connection is closing");
  assert.ok((await world.end(underWay)) instanceof ClientError);
  await world.settle();
  assert.equal(world.server(0).connections, 0);
  assert.equal((await failure(world.client.kv.get("k"))).code, Code.CANCELLED);
});

const OVER_RATE: Behavior = {
  code: Code.RESOURCE_EXHAUSTED,
  message: `${RATE_QUOTA_EXCEEDED}: ann`,
};

/** Refuses every request for `ms`, as a used-up rate quota does. */
function limitFor(world: World, ms: number): void {
  const endMs = world.time.monotonicMs() + ms;
  world.server(0).behavior = () => (world.time.monotonicMs() < endMs ? OVER_RATE : headerAnswer());
}

test("UnaryCall: a rate quota refuses a write → it is sent again after a backoff", async () => {
  const world = new World(1);
  limitFor(world, 3_000);
  await world.end(world.client.kv.put("k", "v"));
  assert.ok(world.asked.length > 2 && world.asked.length < 12, `${world.asked.length} attempts`);
  world.client.close();
});

test("UnaryCall: a rate quota outlasts the timeout → the quota's error, unprocessed", async () => {
  const world = new World(1, { timeoutMs: 2_000 });
  limitFor(world, 3_000);
  const error = await world.end(failure(world.client.kv.put("k", "v")));
  assert.deepEqual([error.code, error.isUnprocessed], [Code.RESOURCE_EXHAUSTED, true]);
  assert.match(error.message, /request rate quota exceeded/);
  world.client.close();
});

test("UnaryCall: a tool waits for a rate quota beyond its timeout, but not for ever", async () => {
  const world = new World(1, { timeoutMs: 2_000, waitsForQuota: true });
  limitFor(world, 30_000);
  await world.end(world.client.kv.put("k", "v"));
  limitFor(world, Number.POSITIVE_INFINITY);
  const failed = failure(world.client.kv.put("k", "v"));
  await world.pass(QUOTA_WAIT_MS_MAX);
  assert.match((await world.end(failed)).message, /request rate quota exceeded/);
  world.client.close();
});

test("Core: a rate quota refuses a streamed response → it is requested again", async () => {
  const world = new World(1);
  limitFor(world, 500);
  await world.end(world.client.at("s0:1").snapshot());
  assert.ok(world.asked.length > 2, `${world.asked.length} attempts`);
  world.client.close();
});

test("UnaryCall: one member has no leader → reads and writes go to the others", async () => {
  const world = new World(3);
  await world.connectAll();
  world.server(1).hasLeader = false;
  world.server(1).behavior = () => "silence";
  const { kv } = world.client;
  for (const send of [() => kv.get("k"), () => kv.put("k", "v")]) {
    for (const server of [world.server(0), world.server(2)]) server.behavior = () => headerAnswer();
    for (let count = 0; count < 3; count += 1) await world.end<unknown>(send());
    await world.pass(SUSPECT_MS);
  }
  assert.deepEqual(world.server(1).asked, ["Range", "Put"], "once refused, it is avoided");
  assert.equal(world.asked.length, 6 + 2);
  world.client.close();
});

test('UnaryCall: a write that required no leader is not retried after "no leader" (FR-34)', async () => {
  const world = new World(3);
  await world.connectAll();
  for (const server of world.servers) server.behavior = () => errors.NoLeader;
  const error = await world.end(failure(world.client.kv.put("k", "v", { endpoint: "s0:1" })));
  assert.deepEqual([error.code, error.id], [Code.UNAVAILABLE, "NoLeader"]);
  assert.equal(world.asked.length, 1);
  // The last member is asked without the requirement, so its answer leaves the outcome open.
  assert.equal((await world.end(failure(world.client.kv.put("k", "v")))).id, "NoLeader");
  assert.deepEqual(
    world.servers.map(({ asked }) => asked.length),
    [1, 1, 1],
  );
  world.client.close();
});

test("UnaryCall: no member has a leader → a local read is still served", async () => {
  const world = new World(3);
  await world.connectAll();
  for (const server of world.servers) server.hasLeader = false;
  const { kvs } = await world.end(world.client.kv.get("k", { serializable: true }));
  assert.equal(kvs[0]?.value.toString(), "v");
  world.client.close();
});

const MIB = Buffer.alloc(1024 * 1024);
const IN_FLIGHT = SEND_BYTES_IN_FLIGHT_MAX / MIB.length;

/** Starts more puts than may be in flight, at servers that do not respond. */
async function burst(world: World, count: number, options: CallOptions = {}) {
  await world.connectAll();
  for (const server of world.servers) server.behavior = () => "silence";
  const puts = Array.from({ length: count }, () => world.client.kv.put("k", MIB, options));
  const results = Promise.allSettled(puts);
  await world.settle();
  return { results };
}

const rejections = (results: PromiseSettledResult<unknown>[]): ClientError[] =>
  results.flatMap((result) => (result.status === "rejected" ? [result.reason as ClientError] : []));

test("UnaryCall: a burst waits in the client, lets small calls pass, and is sent whole", async () => {
  const world = new World(1);
  const { results } = await burst(world, IN_FLIGHT + 8);
  assert.equal(world.asked.length, IN_FLIGHT);
  world.server(0).behavior = () => headerAnswer();
  await world.end(world.client.kv.get("k"));
  world.server(0).answerHeld(headerAnswer());
  assert.deepEqual(rejections(await world.end(results)), []);
  assert.equal(world.asked.length, IN_FLIGHT + 9);
  world.client.close();
});

test("UnaryCall: a connection breaks in a burst → the queued writes go to another member", async () => {
  const world = new World(2);
  const { results } = await burst(world, 2 * IN_FLIGHT + 8);
  world.server(0).kill();
  world.server(1).behavior = () => headerAnswer();
  world.server(1).answerHeld(headerAnswer());
  assert.equal(rejections(await world.end(results)).length, IN_FLIGHT);
  assert.equal(world.server(1).asked.length, IN_FLIGHT + 8);
  world.client.close();
});

test("UnaryCall: a queued call ends at its timeout or at close, and is never sent", async () => {
  const world = new World(1);
  const { results } = await burst(world, IN_FLIGHT + 1, { timeoutMs: Number.POSITIVE_INFINITY });
  const late = await world.end(failure(world.client.kv.put("k", MIB, { timeoutMs: 100 })));
  assert.match(late.detail ?? "", /still queued/);
  world.client.close();
  assert.equal(rejections(await world.end(results)).length, IN_FLIGHT + 1);
  assert.equal(world.asked.length, IN_FLIGHT);
});

test("UnaryCall: a server cancels a call → an outage or a timeout, never the caller's cancellation", async () => {
  const world = new World(1);
  const cancel = new EtcdError("Canceled", Code.CANCELLED, "context canceled");
  const behaviors: Behavior[] = [cancel, headerAnswer(), cancel];
  world.server(0).behavior = () => behaviors.shift() ?? "silence";
  await world.end(world.client.kv.get("k"));
  const error = await world.end(failure(world.client.kv.put("k", "v")));
  assert.deepEqual([error.code, error.isUnprocessed], [Code.UNAVAILABLE, false]);
  world.client.close();
});

test("UnaryCall: a repeatable write's connection breaks, and no server is left → not unprocessed", async () => {
  const world = new World(1);
  world.server(0).behavior = () => "silence";
  const put = failure(world.client.kv.put("k", "v", { isRepeatable: true, failFast: true }));
  await world.untilTrue(() => world.asked.length === 1);
  world.server(0).kill();
  assert.equal((await world.end(put)).isUnprocessed, false);
  world.client.close();
});

test("Client: many calls of every kind share a signal → it has one listener, and ends them all", async () => {
  const world = new World(1);
  const { client } = world;
  world.server(0).behavior = () => "silence";
  const control = new AbortController();
  const { signal } = control;
  const calls = Array.from({ length: 20 }, (_, at) => [
    client.kv.get("k", { signal }),
    client.kv.increment("k", 1, { signal }),
    client.kv.update(`k${at}`, () => "v", { signal }),
    client.watch("k", { signal }).next(),
    client.liveMap("k", { signal }),
    client.withLock("l", () => 0, { signal }),
  ]);
  const ends = Promise.allSettled(calls.flat());
  await world.pass(100);
  assert.equal(getEventListeners(signal, "abort").length, 1);
  control.abort();
  const reasons = (await world.end(ends)).map(
    (end) => end.status === "rejected" && end.reason.message,
  );
  assert.deepEqual(new Set(reasons), new Set(["context canceled"]));
  assert.equal(getEventListeners(signal, "abort").length, 0);
  client.close();
});

test("call: a timeoutMs that is no number → a TypeError that names it, and nothing is sent", async () => {
  const world = new World(1);
  const { kv } = world.client;
  for (const timeoutMs of ["5s", Number.NaN, 5n] as number[]) {
    const calls: (() => Promise<unknown>)[] = [
      () => kv.get("k", { timeoutMs }),
      () => kv.put("k", "v", { timeoutMs, ttlSeconds: 5 }),
      () => kv.update("k", () => "v", { timeoutMs }),
      () => kv.increment("k", 1, { timeoutMs }),
      () => world.client.at("http://s0:1").snapshot({ timeoutMs }),
    ];
    for (const call of calls)
      await assert.rejects(world.end(call()), /^TypeError: timeoutMs must be a number/);
  }
  assert.deepEqual(world.asked, []);
  world.client.close();
});

test("grant: without a TTL → a TypeError, in place of the server's shortest lease", async () => {
  const world = new World(1);
  for (const ttl of [undefined, { ttlSeconds: 60 }, Number.NaN] as number[]) {
    await assert.rejects(
      world.end(world.client.lease.grant(ttl)),
      /^TypeError: ttlSeconds must be a positive integer/,
    );
  }
  world.client.close();
});
