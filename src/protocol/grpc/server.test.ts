import assert from "node:assert/strict";
import { test } from "node:test";
import { Code } from "#errors";
import { HpackDecoder } from "../http2/hpack-decoder.ts";
import type { HttpHandler } from "#io";
import { literalBlock, type PairedConnection, rawFrame, readFrames, settings } from "#fakes";
import { echo, kept, World } from "../../../test/support/fixtures/grpc.ts";
import { GRPC_LIMITS_DEFAULT } from "./limits.ts";

test("GrpcServer: a unary call is answered and counted by method and code", () => {
  const world = new World({ "/a.Echo/Say": echo });
  const client = world.client();
  for (const text of ["hello", "", "again"]) {
    const { code, text: answer } = world.unary(client, "/a.Echo/Say", text);
    assert.deepEqual([code, answer], [Code.OK, text]);
  }
  const stats = world.server.stats.methods.get("/a.Echo/Say");
  assert.deepEqual(
    [stats?.service, stats?.method, stats?.type, stats?.started, stats?.handled[0]],
    ["a.Echo", "Say", "unary", 3, 3],
  );
  assert.deepEqual([stats?.messagesReceived, stats?.messagesSent], [3, 3]);
  assert.ok(world.server.stats.receivedBytes > 0 && world.server.stats.sentBytes > 0);
});

test("GrpcServer: a call succeeds when bytes arrive one at a time", () => {
  const world = new World({ "/a.Echo/Say": echo });
  const endings = world.begin(world.client(), "/a.Echo/Say", "hello");
  world.settle(1);
  assert.equal(endings[0]?.text, "hello");
});

test("GrpcServer: a handler's error code and non-ASCII message reach the client", () => {
  const world = new World({
    "/a.Echo/Say": { kind: "unary", handle: (call) => call.fail(Code.NOT_FOUND, "no é at 5%") },
  });
  const { code, message, text } = world.unary(world.client(), "/a.Echo/Say", "x");
  assert.deepEqual([code, message, text], [Code.NOT_FOUND, "no é at 5%", undefined]);
});

test("GrpcServer: unknown methods and services get UNIMPLEMENTED with grpc-go's messages", () => {
  const world = new World({ "/a.Echo/Say": echo });
  const client = world.client();
  const cases: [string, string][] = [
    ["/a.Echo/Sing", "unknown method Sing for service a.Echo"],
    ["/b.Other/Say", "unknown service b.Other"],
    ["/nothing", 'malformed method name: "/nothing"'],
  ];
  for (const [path, expected] of cases) {
    const { code, message } = world.unary(client, path, "x");
    assert.deepEqual([code, message], [Code.UNIMPLEMENTED, expected]);
  }
});

test("GrpcServer: without gunzip, a compressed request gets UNIMPLEMENTED", () => {
  const world = new World({ "/a.Echo/Say": echo });
  const metadata = ["grpc-encoding", "gzip"];
  const { code, message } = world.unary(world.client(), "/a.Echo/Say", "x", { metadata });
  assert.equal(code, Code.UNIMPLEMENTED);
  assert.equal(message, 'grpc: Decompressor is not installed for grpc-encoding "gzip"');
});

test("GrpcServer: a request above the size limit gets RESOURCE_EXHAUSTED (FR-01)", () => {
  const world = new World({ "/a.Echo/Say": echo });
  const client = world.client();
  const max = GRPC_LIMITS_DEFAULT.receiveMessageBytesMax;
  assert.equal(max, 2_097_152);
  assert.equal(world.unary(client, "/a.Echo/Say", Buffer.alloc(max)).code, Code.OK);
  const { code, message } = world.unary(client, "/a.Echo/Say", Buffer.alloc(max + 1));
  assert.equal(code, Code.RESOURCE_EXHAUSTED);
  assert.equal(message, "grpc: received message larger than max (2097153 vs. 2097152)");
  assert.equal(world.unary(client, "/a.Echo/Say", "still here").code, Code.OK);
});

test("GrpcServer: a response above the size limit gets RESOURCE_EXHAUSTED (FR-02)", () => {
  assert.equal(GRPC_LIMITS_DEFAULT.sendMessageBytesMax, 2 ** 31 - 1);
  const world = new World({ "/a.Echo/Say": echo }, { limits: { sendMessageBytesMax: 4 } });
  const { code, message } = world.unary(world.client(), "/a.Echo/Say", "hello");
  assert.equal(code, Code.RESOURCE_EXHAUSTED);
  assert.equal(message, "grpc: trying to send message larger than max (5 vs. 4)");
});

test("GrpcServer: text and binary metadata pass in both directions", () => {
  const seen: unknown[] = [];
  const world = new World({
    "/a.Echo/Say": {
      kind: "unary",
      handle: (call, request) => {
        seen.push(call.metadata("token"), call.metadata("key-bin"), call.metadata("none"));
        seen.push(
          call.metadataAll().some(({ name }) => name === ":path"),
          call.path,
        );
        call.addHeader("x-header", "1");
        call.addHeader("x-header-bin", "AQI");
        call.respond(request);
      },
    },
  });
  const client = world.client({ metadata: ["token", "abc.1"] });
  const metadata = ["key-bin", "AP8"];
  const { call, code } = world.unary(client, "/a.Echo/Say", "x", { metadata });
  assert.equal(code, Code.OK);
  assert.deepEqual(seen, ["abc.1", "AP8", undefined, true, "/a.Echo/Say"]);
  assert.equal(call.headers?.get("x-header"), "1");
  assert.equal(call.headers?.get("x-header-bin"), "AQI");
  assert.equal(call.trailers?.get("grpc-status"), "0");
});

test("GrpcServer: a deadline ends the call with DEADLINE_EXCEEDED and notifies the handler once (FR-33)", () => {
  const waiting = kept();
  const world = new World({ "/a.Echo/Say": waiting.method });
  const peer = world.raw();
  const head = literalBlock(
    ...[":method", "POST", ":scheme", "http", ":path", "/a.Echo/Say"],
    ...["content-type", "application/grpc", "grpc-timeout", "200m"],
  );
  peer.write(Buffer.concat([rawFrame(1, 4, 1, head), rawFrame(0, 1, 1, Buffer.alloc(5))]));
  peer.deliver();
  const [call] = waiting.calls;
  assert.equal(call?.deadlineMs, world.time.monotonicMs() + 200);
  world.time.advance(150);
  assert.equal(call?.isOver, false);
  world.time.advance(100);
  assert.equal(call?.isOver, true);
  assert.equal(waiting.ended.length, 1);
  const [frame] = readFrames((peer.other as PairedConnection).takeWritten());
  const block = new HpackDecoder(10_000).decode(
    frame?.payload as Buffer,
    0,
    frame?.payload.length ?? 0,
  );
  assert.equal(block.get("grpc-status"), String(Code.DEADLINE_EXCEEDED));
  assert.equal(block.get("grpc-message"), "context deadline exceeded");
  call?.respond(Buffer.from("late"));
  assert.equal(world.server.stats.methods.get("/a.Echo/Say")?.handled[4], 1);
});

test("GrpcServer: a deadline resets a stream that is blocked by flow control (FR-33)", () => {
  const waiting = kept();
  const world = new World({ "/a.Echo/Say": waiting.method });
  const peer = world.raw();
  const head = literalBlock(
    ...[":method", "POST", ":scheme", "http", ":path", "/a.Echo/Say"],
    ...["content-type", "application/grpc", "grpc-timeout", "200m"],
  );
  peer.write(rawFrame(4, 0, 0, settings(4, 0)));
  peer.write(Buffer.concat([rawFrame(1, 4, 1, head), rawFrame(0, 1, 1, Buffer.alloc(5))]));
  peer.deliver();
  waiting.calls[0]?.send(Buffer.alloc(100));
  world.time.turn();
  (peer.other as PairedConnection).takeWritten();
  world.time.advance(250);
  const frames = readFrames((peer.other as PairedConnection).takeWritten());
  assert.deepEqual(
    frames.map((frame) => [frame.type, frame.streamId, frame.payload.readUInt32BE(0)]),
    [[3, 1, 8]],
  );
  assert.equal(waiting.ended.length, 1);
  assert.equal(waiting.calls[0]?.queuedBytes, 0);
  assert.equal(world.server.stats.methods.get("/a.Echo/Say")?.handled[4], 1);
});

test("GrpcServer: a malformed grpc-timeout gets INTERNAL", () => {
  const world = new World({ "/a.Echo/Say": echo });
  const metadata = ["grpc-timeout", "1x"];
  const { code, message } = world.unary(world.client(), "/a.Echo/Say", "x", { metadata });
  assert.deepEqual([code, message], [Code.INTERNAL, 'malformed grpc-timeout: "1x"']);
});

test("GrpcServer: cancellation notifies the handler once and discards its response (FR-33)", () => {
  const waiting = kept();
  const world = new World({ "/a.Echo/Say": waiting.method });
  const client = world.client();
  const codes: number[] = [];
  const call = client.unary("/a.Echo/Say", Buffer.from("x"), (code) => codes.push(code));
  world.settle();
  call.cancel();
  call.cancel();
  world.settle();
  assert.deepEqual(codes, [Code.CANCELLED]);
  assert.equal(waiting.ended.length, 1);
  waiting.calls[0]?.respond(Buffer.from("late"));
  waiting.calls[0]?.fail(Code.INTERNAL, "later");
  world.settle();
  const stats = world.server.stats.methods.get("/a.Echo/Say");
  assert.deepEqual([stats?.handled[Code.CANCELLED], stats?.messagesSent], [1, 0]);
});

test("GrpcServer: a lost connection cancels its calls, and the client sees UNAVAILABLE", () => {
  const waiting = kept();
  const world = new World({ "/a.Echo/Say": waiting.method });
  const reasons: string[] = [];
  const client = world.client({ onClose: (reason) => reasons.push(reason) });
  const endings = world.begin(client, "/a.Echo/Say", "x");
  world.settle();
  world.ends[0]?.destroy();
  assert.equal(endings[0]?.code, Code.UNAVAILABLE);
  assert.equal(waiting.ended.length, 1);
  assert.equal(world.server.connectionCount, 0);
  assert.deepEqual(reasons, ["connection lost"]);
  assert.equal(world.begin(client, "/a.Echo/Say", "x")[0]?.code, Code.UNAVAILABLE);
  const ended: number[] = [];
  client.stream("/a.Echo/Say").onEnd = (code) => ended.push(code);
  world.settle();
  assert.deepEqual(ended, [Code.UNAVAILABLE]);
});

test("GrpcServer: a bidirectional stream delivers messages, half-close and status in order", () => {
  const world = new World({
    "/a.Echo/Chat": {
      kind: "stream",
      handle: (call) => {
        call.onMessage = (message) => call.send(message);
        call.onHalfClose = () => call.end();
      },
    },
  });
  const call = world.client().stream("/a.Echo/Chat");
  const received: string[] = [];
  call.onMessage = (message) => received.push(String(message));
  call.onEnd = (code) => received.push(`end ${code}`);
  for (const text of ["a", "bb", ""]) call.send(Buffer.from(text));
  world.settle();
  call.send(Buffer.from("c"));
  call.halfClose();
  world.settle();
  assert.deepEqual(received, ["a", "bb", "", "c", "end 0"]);
  const stats = world.server.stats.methods.get("/a.Echo/Chat");
  assert.deepEqual(
    [stats?.type, stats?.messagesReceived, stats?.messagesSent],
    ["bidi_stream", 4, 4],
  );
});

test("GrpcServer: a stream that fails delivers its earlier messages, then the status", () => {
  const world = new World({
    "/a.Echo/List": {
      kind: "server_stream",
      handle: (call, request) => {
        call.send(request);
        call.fail(Code.DATA_LOSS, "gone");
        call.send(Buffer.from("two"));
      },
    },
  });
  const call = world.client().stream("/a.Echo/List");
  const received: string[] = [];
  call.onMessage = (message) => received.push(String(message));
  call.onEnd = (code, message) => received.push(`end ${code} ${message}`);
  call.send(Buffer.from("one"));
  call.halfClose();
  world.settle();
  assert.deepEqual(received, ["one", `end ${Code.DATA_LOSS} gone`]);
});

test("GrpcServer: a unary call with zero or two request messages, or a truncated one, gets INTERNAL", () => {
  const world = new World({ "/a.Echo/Say": echo });
  assert.match(askWith(world)[1], /received no request message/);
  assert.match(askWith(world, "a", "b")[1], /received multiple request messages/);
  assert.deepEqual(askWith(world, "a"), [Code.OK, ""]);
  const peer = world.raw();
  const head = literalBlock(
    ...[":method", "POST", ":scheme", "http", ":path", "/a.Echo/Say"],
    ...["content-type", "application/grpc"],
  );
  peer.write(Buffer.concat([rawFrame(1, 4, 1, head), rawFrame(0, 1, 1, Buffer.alloc(3))]));
  peer.deliver();
  world.time.turn();
  const frames = readFrames((peer.other as PairedConnection).takeWritten());
  assert.equal(frames[0]?.type, 1);
  assert.equal(world.server.stats.methods.get("/a.Echo/Say")?.handled[Code.INTERNAL], 3);
});

test("GrpcServer: a server-streaming call with no request or two requests gets INTERNAL", () => {
  // Regression: without a request, the call stayed open forever.
  const waiting = kept();
  const world = new World({ "/a.Echo/Say": { ...waiting.method, kind: "server_stream" } });
  assert.match(askWith(world)[1], /received no request message/);
  assert.equal(waiting.calls.length, 0);
  assert.match(askWith(world, "a", "b")[1], /received multiple request messages/);
});

/** Calls Say with these messages and returns the status code and message. */
function askWith(world: World, ...messages: string[]): [number, string] {
  const call = world.client().stream("/a.Echo/Say");
  let ending: [number, string] = [-1, ""];
  call.onEnd = (code, message) => (ending = [code, message]);
  for (const message of messages) call.send(Buffer.from(message));
  call.halfClose();
  world.settle();
  return ending;
}

test("GrpcServer: drain finishes open calls, refuses new ones, then reports idle", () => {
  const waiting = kept();
  const world = new World({ "/a.Echo/Say": waiting.method });
  const client = world.client();
  const idle: string[] = [];
  const endings = world.begin(client, "/a.Echo/Say", "x");
  world.settle();
  world.server.drain(() => idle.push("idle"));
  world.settle();
  assert.equal(client.isClosed, true);
  assert.equal(world.unary(client, "/a.Echo/Say", "y").code, Code.UNAVAILABLE);
  assert.deepEqual(idle, []);
  waiting.calls[0]?.respond(Buffer.from("answer"));
  world.settle();
  assert.equal(endings[0]?.text, "answer");
  assert.deepEqual(idle, ["idle"]);
});

// Regression: a member that was stopping truncated in-flight range responses above 500 KB.
test("GrpcServer: a draining connection delivers a large final response in full", () => {
  const waiting = kept();
  const world = new World({ "/a.Echo/Say": waiting.method });
  const endings = world.begin(world.client(), "/a.Echo/Say", "x");
  for (const end of world.ends) end.highBytes = Number.POSITIVE_INFINITY;
  world.settle();
  world.server.drain(() => undefined);
  world.settle();
  waiting.calls[0]?.respond(Buffer.alloc(700_000, "a"));
  world.settle();
  assert.equal(endings[0]?.code, Code.OK, endings[0]?.message);
  assert.equal(endings[0]?.text?.length, 700_000);
});

test("GrpcServer: close ends calls with UNAVAILABLE and drops all connections", () => {
  const waiting = kept();
  const world = new World({ "/a.Echo/Say": waiting.method });
  const endings = world.begin(world.client(), "/a.Echo/Say", "x");
  world.settle();
  world.server.close();
  world.settle();
  assert.equal(waiting.ended.length, 1);
  assert.equal(endings[0]?.code, Code.UNAVAILABLE);
  assert.equal(world.server.connectionCount, 0);
});

test("GrpcServer: a client that pings too often gets GOAWAY too_many_pings (FR-05)", () => {
  const world = new World({ "/a.Echo/Say": echo });
  const peer = world.raw();
  for (let count = 0; count < 4; count += 1) {
    peer.write(rawFrame(6, 0, 0, "12345678"));
    peer.deliver();
    world.time.advance(1_000);
  }
  const frames = readFrames((peer.other as PairedConnection).takeWritten());
  const goaway = frames.find((frame) => frame.type === 7);
  assert.equal(goaway?.payload.readUInt32BE(4), 11);
  assert.equal(goaway?.payload.subarray(8).toString(), "too_many_pings");
});

test("GrpcServer: an idle client is pinged after timeMs and dropped after timeoutMs (FR-06)", () => {
  const keepalive = { timeMs: 10_000, timeoutMs: 1_000 };
  const world = new World({ "/a.Echo/Say": echo }, { keepalive });
  const peer = world.raw();
  world.time.advance(9_000);
  const other = peer.other as PairedConnection;
  assert.equal(other.takeWritten().length, 0);
  world.time.advance(1_100);
  assert.deepEqual(
    readFrames(other.takeWritten()).map((frame) => [frame.type, frame.flags]),
    [[6, 0]],
  );
  world.time.advance(850);
  assert.equal(other.isClosed, false);
  world.time.advance(200);
  assert.equal(other.isClosed, true);
  assert.equal(world.server.connectionCount, 0);
});

test("GrpcServer: plain HTTP requests go to the HTTP handler (FR-11)", async () => {
  const requests: string[] = [];
  const onHttpRequest: HttpHandler = async (request) => {
    requests.push(`${request.method} ${request.path} ${request.query.get("a")} ${request.body}`);
    if (request.path === "/throw") throw new Error("broken");
    return { status: 200, headers: { "Content-Type": "text/plain" }, body: `at ${request.path}` };
  };
  const world = new World(
    { "/a.Echo/Say": echo },
    { onHttpRequest, limits: { httpBodyBytesMax: 9 } },
  );
  const peer = world.raw();
  const ask = (id: number, path: string, body: string): void => {
    const head = literalBlock(":method", "POST", ":scheme", "http", ":path", path);
    peer.write(Buffer.concat([rawFrame(1, 4, id, head), rawFrame(0, 1, id, body)]));
    peer.deliver();
  };
  ask(1, "/health?a=b", "x");
  ask(3, "/throw", "");
  ask(5, "/large", "0123456789");
  await Promise.resolve();
  await Promise.resolve();
  world.time.turn();
  const frames = readFrames((peer.other as PairedConnection).takeWritten());
  const bodies = frames
    .filter((frame) => frame.type === 0)
    .map((frame) => [frame.streamId, String(frame.payload)]);
  assert.deepEqual(
    bodies.sort(([a], [b]) => Number(a) - Number(b)),
    [
      [1, "at /health"],
      [3, "500 internal error\n"],
      [5, "413 request body too large\n"],
    ],
  );
  assert.deepEqual(requests, ["POST /health b x", "POST /throw null "]);
});

test("GrpcServer: plain HTTP without a handler gets 415", () => {
  const world = new World({ "/a.Echo/Say": echo });
  const peer = world.raw();
  const head = literalBlock(":method", "GET", ":scheme", "http", ":path", "/a.Echo/Say");
  peer.write(rawFrame(1, 5, 1, head));
  peer.deliver();
  world.time.turn();
  const [frame] = readFrames((peer.other as PairedConnection).takeWritten());
  // 0x08: a literal with the name of index 8, ":status"; then Huffman coded "415".
  assert.equal(frame?.payload[0], 0x08);
});

test("GrpcServer: idleMsMax → closes a silent connection, but not one with an open call", () => {
  const world = new World({ "/a.Echo/Say": kept().method }, { limits: { idleMsMax: 5_000 } });
  const [idle, busy] = [world.client(), world.client()];
  world.begin(busy, "/a.Echo/Say", "x");
  const closedAfter = (ms: number): boolean[] => {
    world.settle();
    world.time.advance(ms);
    world.settle();
    return [idle.isClosed, busy.isClosed];
  };
  assert.deepEqual(closedAfter(4_000), [false, false]);
  assert.deepEqual(closedAfter(2_000), [true, false]);
});
