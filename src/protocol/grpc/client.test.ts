import assert from "node:assert/strict";
import { test } from "node:test";
import { Code } from "#errors";
import { World, kept } from "../../../test/support/fixtures/grpc.ts";
import { CLIENT_WAITING_CALLS_MAX, GRPC_LIMITS_DEFAULT } from "./limits.ts";

test("GrpcClient: calls above the stream limit wait for a free stream (FR-04)", () => {
  const waiting = kept();
  const http2 = { ...GRPC_LIMITS_DEFAULT.http2, concurrentStreamsMax: 2 };
  const world = new World({ "/a.Echo/Say": waiting.method }, { limits: { http2 } });
  const client = world.client();
  const endings = ["1", "2", "3"].map((text) => world.begin(client, "/a.Echo/Say", text));
  world.settle();
  assert.equal(waiting.calls.length, 2);
  waiting.calls[0]?.respond(Buffer.from("one"));
  world.settle();
  assert.equal(waiting.calls.length, 3);
  assert.deepEqual(
    endings.map((ending) => ending.length),
    [1, 0, 0],
  );
});

// Regression: expired calls stayed in the queue while all streams were busy, and a streaming call
// that overflowed the queue was never notified.
test("GrpcClient: a full wait queue rejects new calls until queued calls expire", () => {
  const http2 = { ...GRPC_LIMITS_DEFAULT.http2, concurrentStreamsMax: 1 };
  const waiting = kept();
  const world = new World({ "/a.Echo/Say": waiting.method }, { limits: { http2 } });
  const client = world.client();
  const first = world.begin(client, "/a.Echo/Say", "first");
  let expired = 0;
  for (let count = 0; count < CLIENT_WAITING_CALLS_MAX; count += 1) {
    client.unary("/a.Echo/Say", Buffer.alloc(0), () => (expired += 1), { timeoutMs: 100 });
  }
  const refused: Code[] = [];
  client.stream("/a.Echo/Say").onEnd = (code) => refused.push(code);
  world.time.advance(200);
  assert.deepEqual(refused, [Code.RESOURCE_EXHAUSTED]);
  assert.equal(expired, CLIENT_WAITING_CALLS_MAX);
  const last = world.begin(client, "/a.Echo/Say", "last");
  assert.equal(last.length, 0);
  for (const turn of [0, 1]) {
    world.settle();
    waiting.calls[turn]?.respond(Buffer.from("answer"));
  }
  world.settle();
  assert.deepEqual([first[0]?.text, last[0]?.text], ["answer", "answer"]);
});

test("GrpcClient: a deadline ends the call with DEADLINE_EXCEEDED and cancels it on the server (FR-33)", () => {
  const waiting = kept();
  const world = new World({ "/a.Echo/Say": waiting.method });
  const client = world.client();
  const endings = world.begin(client, "/a.Echo/Say", "x", { timeoutMs: 100 });
  world.settle();
  world.time.advance(149);
  world.settle();
  assert.deepEqual(
    [endings[0]?.code, endings[0]?.message],
    [Code.DEADLINE_EXCEEDED, "context deadline exceeded"],
  );
  assert.equal(waiting.calls[0]?.isOver, true);
});

// Regression: a call retried from its timeout callback waited forever for a frozen server.
test("GrpcClient: a call started from a timeout callback has a working deadline", () => {
  const world = new World({ "/a.Echo/Say": kept().method });
  const client = world.client();
  const codes: number[] = [];
  const again = (code: number): void => {
    codes.push(code);
    if (codes.length < 3) client.unary("/a.Echo/Say", Buffer.alloc(1), again, { timeoutMs: 100 });
  };
  client.unary("/a.Echo/Say", Buffer.alloc(1), again, { timeoutMs: 100 });
  // No bytes are delivered to the server.
  world.time.advance(1_000);
  assert.deepEqual(codes, [4, 4, 4]);
});

// Regression: without a required client certificate, `holdfast ctl` said only "connection lost".
test("GrpcClient: the close reason includes the socket's error code", () => {
  const world = new World({});
  const reasons: string[] = [];
  world.client({ onClose: (reason) => reasons.push(reason) });
  const code = "ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED";
  world.ends[0]?.events.onClose(Object.assign(new Error("0A00045C:SSL ..."), { code }));
  assert.deepEqual(reasons, [`connection lost: ${code}`]);
});

test("GrpcClient: pings only while calls are open, and fails them if a ping times out", () => {
  const waiting = kept();
  const world = new World({ "/a.Echo/Say": waiting.method });
  const client = world.client({
    keepalive: { timeMs: 10_000, timeoutMs: 1_000, permitWithoutStream: false },
  });
  world.time.advance(60_000);
  assert.equal(world.ends[0]?.takeWritten().length, 0);
  const endings = world.begin(client, "/a.Echo/Say", "x");
  world.settle();
  // After such a long idle time the client pings immediately, and the server replies.
  world.time.advance(100);
  world.settle();
  world.time.advance(10_500);
  assert.equal(endings.length, 0);
  world.time.advance(2_500);
  assert.equal(endings[0]?.code, Code.UNAVAILABLE);
});

test("GrpcClient: a call that outlasts a graceful shutdown says that the server closed", () => {
  const world = new World({ "/a.Echo/Say": kept().method });
  const endings = world.begin(world.client(), "/a.Echo/Say", "x");
  world.settle();
  world.server.drain(() => undefined);
  world.settle();
  world.server.close();
  world.settle();
  assert.equal(endings[0]?.code, Code.UNAVAILABLE);
  assert.equal(endings[0]?.message, "the server is closing the connection");
});
