/** Backpressure: per-connection buffers are bounded, and slow readers pause their senders. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Code } from "#errors";
import { PreparedHeaders } from "#http2";
import {
  literalBlock,
  type PairedConnection,
  rawFrame,
  readFrames,
  settings,
  uint32,
} from "#fakes";
import { echo, World } from "../../../test/support/fixtures/grpc.ts";
import { GRPC_LIMITS_DEFAULT, TURN_KEPT_MESSAGES, TURN_READ_BYTES } from "./limits.ts";
import { BufferBudget } from "./message-reader.ts";
import type { Method, ServerStream } from "./types.ts";

test("GrpcServer: send returns false while the client is paused, then onDrain fires", () => {
  const drains: string[] = [];
  let server: ServerStream | undefined;
  const world = new World({
    "/a.Echo/List": {
      kind: "stream",
      handle: (call) => {
        server = call;
        call.onDrain = () => drains.push("drain");
      },
    },
  });
  const call = world.client().stream("/a.Echo/List");
  let receivedBytes = 0;
  call.onMessage = (message) => (receivedBytes += message.length);
  call.pauseMessages();
  world.settle();
  const message = Buffer.alloc(10_000);
  let sentCount = 1;
  while (server?.send(message) === true) {
    sentCount += 1;
    world.settle();
    assert.ok(sentCount < 1_000, "nothing ever says wait");
  }
  world.settle();
  assert.equal(receivedBytes, 0);
  assert.ok((server?.queuedBytes ?? 0) > 100_000);
  assert.deepEqual(drains, []);
  call.resumeMessages();
  world.settle();
  assert.deepEqual(drains, ["drain"]);
  assert.equal(receivedBytes, sentCount * message.length);
});

test("GrpcServer: a paused handler blocks the client's send; no message is lost or reordered", () => {
  const received: number[] = [];
  let server: ServerStream | undefined;
  const world = new World({
    "/a.Echo/Chat": {
      kind: "stream",
      handle: (call) => {
        server = call;
        call.onMessage = (message) => {
          received.push(message.readUInt32BE(0));
          if (received.length % 50 === 0) call.pauseMessages();
        };
        call.onHalfClose = () => {
          received.push(-1);
          call.end();
        };
      },
    },
  });
  const call = world.client().stream("/a.Echo/Chat");
  let isOpen = true;
  let count = 0;
  let drainCount = 0;
  call.onDrain = () => (drainCount += 1);
  while (isOpen && count < 1_000) {
    isOpen = call.send(Buffer.concat([uint32(count), Buffer.alloc(20_000)]));
    count += 1;
    world.settle();
  }
  assert.equal(isOpen, false);
  assert.equal(received.length, 50);
  call.halfClose();
  while (received.at(-1) !== -1) {
    server?.resumeMessages();
    world.settle();
  }
  assert.deepEqual(received, [...Array.from({ length: count }, (_, number) => number), -1]);
  assert.ok(drainCount > 0);
});

test("GrpcServer: a canceled call releases its partial and buffered messages", () => {
  const paused: Method = { kind: "stream", handle: (call) => call.pauseMessages() };
  const methods = { "/a.Echo/Say": echo, "/a.Echo/Chat": paused };
  const world = new World(methods, { limits: { bufferedBytesMax: 200_000 } });
  const client = world.client();
  for (let round = 0; round < 10; round += 1) {
    const part = client.http2.openStream(
      new PreparedHeaders([
        ...[":method", "POST", ":scheme", "http", ":path", "/a.Echo/Say"],
        ...["content-type", "application/grpc"],
      ]),
      undefined,
      false,
    );
    client.http2.sendData(part, Buffer.concat([Buffer.of(0), uint32(100_000)]), false);
    client.http2.sendData(part, Buffer.alloc(50_000), false);
    const chat = client.stream("/a.Echo/Chat");
    chat.send(Buffer.alloc(90_000));
    world.settle();
    assert.equal(client.http2.streamCount, 2, `round ${round}: both are still open`);
    client.http2.resetStream(part, 8);
    chat.cancel();
    world.settle();
  }
  assert.equal(world.server.stats.methods.get("/a.Echo/Chat")?.handled[Code.CANCELLED], 10);
});

// Regression: the call's memory was returned to the budget twice, which eroded the limit.
test("GrpcServer: resuming a call that has ended does not raise the buffer limit", () => {
  const calls: ServerStream[] = [];
  const handle = (call: ServerStream): void => {
    call.pauseMessages();
    calls.push(call);
  };
  const methods = { "/a.Echo/Chat": { kind: "stream", handle } as const };
  const world = new World(methods, { limits: { bufferedBytesMax: 200_000 } });
  const client = world.client();
  const first = client.stream("/a.Echo/Chat");
  first.send(Buffer.alloc(90_000));
  world.settle();
  first.cancel();
  world.settle();
  calls[0]?.resumeMessages();
  const codes: Code[] = [];
  const second = client.stream("/a.Echo/Chat");
  second.onEnd = (code) => codes.push(code);
  for (let count = 0; count < 3; count += 1) second.send(Buffer.alloc(90_000));
  world.settle();
  assert.deepEqual(codes, [Code.RESOURCE_EXHAUSTED]);
});

// Regression: one connection could pin 100,000 requests of 1.5 MB, or as many bodies of 4 MB.
test("GrpcServer: unfinished requests are buffered only up to the connection's limit", async () => {
  const world = new World(
    { "/a.Echo/Say": echo },
    {
      onHttpRequest: async ({ body }) => ({ status: 200, headers: {}, body: `${body.length}` }),
      limits: { bufferedBytesMax: 200_000 },
    },
  );
  const peer = world.raw();
  const theirs = peer.other as PairedConnection;
  const begin = (id: number, path: string, contentType: string): void => {
    const fields = [":method", "POST", ":scheme", "http", ":path", path];
    const head = literalBlock(...fields, "content-type", contentType);
    const message = Buffer.alloc(16_000);
    message.writeUInt32BE(message.length - 5, 1);
    peer.write(Buffer.concat([rawFrame(1, 4, id, head), rawFrame(0, 0, id, message)]));
  };
  const answered = (): number[] => {
    peer.deliver();
    world.time.turn();
    const frames = readFrames(theirs.takeWritten());
    return [...new Set(frames.filter(({ type }) => type === 1).map(({ streamId }) => streamId))];
  };
  for (let id = 1; id < 20; id += 2) begin(id, "/a.Echo/Say", "application/grpc");
  assert.deepEqual(answered(), []);
  for (let id = 21; id < 31; id += 2) begin(id, "/a.Echo/Say", "application/grpc");
  for (let id = 31; id < 41; id += 2) begin(id, "/health", "text/plain");
  assert.deepEqual(answered(), [25, 27, 29, 31, 33, 35, 37, 39]);
  // Each request that ends frees buffer memory for another.
  peer.write(Buffer.concat([rawFrame(0, 1, 1), rawFrame(0, 1, 3)]));
  assert.deepEqual(answered(), [1, 3]);
  begin(41, "/health", "text/plain");
  begin(43, "/a.Echo/Say", "application/grpc");
  begin(45, "/health", "text/plain");
  assert.deepEqual(answered(), [45]);
  peer.write(Buffer.concat([rawFrame(3, 0, 43, uint32(8)), rawFrame(0, 1, 41)]));
  peer.deliver();
  await Promise.resolve();
  await Promise.resolve();
  assert.deepEqual(answered(), [41]);
});

test("GrpcServer: a response sent in chunks arrives as one message, with a bounded queue", () => {
  const lengthBytes = 3_000_000;
  let mostQueued = 0;
  const world = new World({
    "/a.Echo/Big": {
      kind: "unary",
      handle: (call) => {
        let sent = 0;
        const chunk = Buffer.alloc(50_000, 7);
        const more = (): void => {
          let isOpen = true;
          while (isOpen && sent < lengthBytes) {
            sent += chunk.length;
            isOpen = call.sendChunk(chunk);
            mostQueued = Math.max(mostQueued, call.queuedBytes);
          }
        };
        call.onDrain = more;
        call.beginMessage(lengthBytes);
        more();
      },
    },
  });
  const { code, text } = world.unary(world.client(), "/a.Echo/Big", "x");
  assert.equal(code, Code.OK);
  assert.equal(text?.length, lengthBytes);
  assert.ok(mostQueued < 400_000, String(mostQueued));
});

test("GrpcServer: a failure in the middle of a message resets the stream", () => {
  const world = new World({
    "/a.Echo/Big": {
      kind: "unary",
      handle: (call) => {
        call.beginMessage(10);
        call.sendChunk(Buffer.alloc(5));
        call.fail(Code.UNAVAILABLE, "gone");
      },
    },
  });
  assert.equal(world.unary(world.client(), "/a.Echo/Big", "x").code, Code.INTERNAL);
});

test("GrpcServer: stops reading from a slow client until it has caught up", () => {
  const world = new World({ "/a.Echo/Say": echo }, { limits: { socketBytesPause: 100_000 } });
  const client = world.client();
  const [mine, theirs] = world.ends as [PairedConnection, PairedConnection];
  mine.isPaused = true;
  let ended = 0;
  for (let count = 0; count < 100; count += 1) {
    client.unary("/a.Echo/Say", Buffer.alloc(20_000), () => (ended += 1));
  }
  world.settle();
  assert.equal(theirs.isPaused, true);
  assert.ok(theirs.bufferedBytes < 1_000_000);
  mine.isPaused = false;
  world.settle();
  assert.equal(ended, 100);
  assert.equal(theirs.isPaused, false);
});

test("GrpcServer: closes the connection when too much data is blocked by flow control", () => {
  const http2 = { ...GRPC_LIMITS_DEFAULT.http2, queuedBytesMax: 500_000 };
  const world = new World(
    { "/a.Echo/Big": { kind: "unary", handle: (call) => call.respond(Buffer.alloc(100_000)) } },
    { limits: { http2 } },
  );
  const peer = world.raw();
  peer.write(rawFrame(4, 0, 0, settings(4, 0)));
  const head = literalBlock(
    ...[":method", "POST", ":scheme", "http", ":path", "/a.Echo/Big"],
    ...["content-type", "application/grpc"],
  );
  for (let id = 1; id < 20; id += 2) {
    peer.write(Buffer.concat([rawFrame(1, 4, id, head), rawFrame(0, 1, id, Buffer.alloc(5))]));
  }
  peer.deliver();
  world.time.turn();
  const frames = readFrames((peer.other as PairedConnection).takeWritten());
  assert.equal(frames.at(-1)?.type, 7);
  assert.equal(frames.at(-1)?.payload.readUInt32BE(4), 11);
});

test("GrpcServer: a connection that has sent its share is not read until the next iteration", () => {
  const world = new World({ "/a.Echo/Say": echo });
  const endings = world.begin(world.client(), "/a.Echo/Say", Buffer.alloc(TURN_READ_BYTES));
  const [client, server] = world.ends as [PairedConnection, PairedConnection];
  world.time.turn();
  client.deliver();
  assert.equal(server.isPaused, true);
  world.time.turn();
  assert.equal(server.isPaused, false);
  world.settle();
  assert.equal(endings[0]?.text?.length, TURN_READ_BYTES);
});

test("GrpcClient: a bulk call → the server may have the connection's whole window in flight", () => {
  const sentBytes = (isBulk: boolean): number => {
    let server: ServerStream | undefined;
    const world = new World({
      "/a.Echo/List": { kind: "stream", handle: (call) => void (server = call) },
    });
    world.client().stream("/a.Echo/List", { isBulk }).pauseMessages();
    world.settle();
    const message = Buffer.alloc(32 * 1024);
    let count = 0;
    for (; count < 1_000 && server?.send(message) === true; count += 1) world.settle();
    return count * message.length;
  };
  const mebibytes = [false, true].map((isBulk) => Math.floor(sentBytes(isBulk) / 1024 / 1024));
  assert.deepEqual(mebibytes, [1, 16]);
});

test("GrpcServer: a connection opens calls and sends no request → it is closed to free memory", () => {
  const world = new World({ "/a.Echo/Say": echo });
  const peer = world.raw();
  const fields = [":method", "POST", ":scheme", "http", ":path", "/a.Echo/Say"];
  const head = literalBlock(...fields, "content-type", "application/grpc");
  for (let id = 1; id < 200; id += 2) peer.write(rawFrame(1, 4, id, head));
  peer.deliver();
  assert.equal(world.server.shed(1, 50_000).length, 1);
});

/** A call whose `side` is paused, with `count` numbered messages and the end waiting there. */
function backlogged(side: "server" | "client", count: number) {
  let server!: ServerStream;
  const world = new World({
    "/a.Echo/Chat": { kind: "stream", handle: (call) => void (server = call) },
  });
  const client = world.client().stream("/a.Echo/Chat");
  world.settle();
  const [sender, receiver] = side === "server" ? [client, server] : [server, client];
  const received: number[] = [];
  server.onHalfClose = client.onEnd = () => void received.push(-1);
  receiver.pauseMessages();
  for (let number = 0; number < count; number += 1) sender.send(uint32(number));
  if (side === "server") client.halfClose();
  else server.end();
  world.settle();
  const expected = [...Array.from({ length: count }, (_, number) => number), -1];
  return { world, receiver, received, expected };
}

for (const side of ["server", "client"] as const) {
  // Regression: each resume buffered all remaining messages again.
  test(`paused call: a ${side} takes a backlog one message at a time → none is buffered again`, (t) => {
    const { world, receiver, received, expected } = backlogged(side, 2_000);
    receiver.onMessage = (message) => {
      received.push(message.readUInt32BE(0));
      receiver.pauseMessages();
    };
    const take = t.mock.method(BufferBudget.prototype, "take");
    while (received.at(-1) !== -1) {
      receiver.resumeMessages();
      world.time.turn();
      assert.equal(take.mock.callCount(), 0);
    }
    assert.deepEqual(received, expected);
  });

  test(`paused call: a ${side} pauses and resumes within each of 50 000 messages → all arrive in order`, () => {
    const { world, receiver, received, expected } = backlogged(side, 50_000);
    receiver.onMessage = (message) => {
      receiver.pauseMessages();
      receiver.resumeMessages();
      received.push(message.readUInt32BE(0));
    };
    receiver.resumeMessages();
    for (let left = expected.length; left > 0; left -= TURN_KEPT_MESSAGES) world.time.turn();
    assert.deepEqual(received, expected);
  });
}

test("GrpcServer: a resumed call with many kept messages lets other work run in between, and keeps their order", () => {
  const received: number[] = [];
  let server: ServerStream | undefined;
  const handle = (call: ServerStream): void => {
    server = call;
    call.onMessage = (message) => void received.push(message.readUInt32BE(0));
    call.onHalfClose = () => void received.push(-1);
    call.pauseMessages();
  };
  const world = new World({ "/a.Echo/Chat": { kind: "stream", handle } });
  const call = world.client().stream("/a.Echo/Chat");
  const sent = Array.from({ length: 3 * TURN_KEPT_MESSAGES + 1 }, (_, number) => number);
  for (const number of sent.slice(0, -1)) call.send(uint32(number));
  world.settle();
  server?.resumeMessages();
  assert.equal(received.length, TURN_KEPT_MESSAGES);
  call.send(uint32(sent.length - 1));
  call.halfClose();
  for (let turns = 0; turns < 4; turns += 1) world.settle();
  assert.deepEqual(received, [...sent, -1]);
});
