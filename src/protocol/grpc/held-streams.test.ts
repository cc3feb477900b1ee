import assert from "node:assert/strict";
import { test } from "node:test";
import { HTTP2_LIMITS_DEFAULT, PreparedHeaders } from "#http2";
import type { Logger } from "#io";
import { connectionPair, ManualTime, uint32 } from "#fakes";
import { ClientGroup } from "./client.ts";
import { FlushQueue } from "./flush-queue.ts";
import { GrpcServer } from "./server.ts";
import type { Method } from "./types.ts";

const QUIET: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  isEnabled: () => false,
  child: () => QUIET,
};
const PATH = "/a.Store/Put";
const VALUE = Buffer.alloc(1_000_000, 97);

/** A client, and a server with a 4 MB buffer budget. */
function connect() {
  const time = new ManualTime();
  const flushQueue = new FlushQueue((run) => time.soon(run));
  const put: Method = { kind: "unary", handle: (call) => call.respond(Buffer.alloc(0)) };
  const server = new GrpcServer({
    methods: new Map([[PATH, put]]),
    clock: time,
    timers: time,
    logger: QUIET,
    flushQueue,
    limits: {
      bufferedBytesMax: 4_000_000,
      http2: { ...HTTP2_LIMITS_DEFAULT, streamWindowBytes: 65_536 },
    },
  });
  const [mine, theirs] = connectionPair();
  server.serve(theirs);
  const client = new ClientGroup({ clock: time, timers: time, flushQueue }).open(mine, {
    authority: "test",
  });
  const settle = (): void => {
    do time.turn();
    while ([mine.deliver(), theirs.deliver()].includes(true));
  };
  settle();
  const codes: number[] = [];
  const begin = () => client.unary(PATH, VALUE, (code) => codes.push(code));
  return { client, settle, codes, begin };
}

// Regression: of 80 concurrent 1.4 MB puts on one connection, 33 were rejected because their
// interleaved parts exceeded the buffer budget.
test("HeldStreams: large messages that together exceed the budget all succeed", () => {
  const { settle, codes, begin } = connect();
  for (let count = 0; count < 30; count += 1) begin();
  settle();
  assert.deepEqual(codes, Array(30).fill(0));
});

test("HeldStreams: streams paused for lack of memory resume when the only unpaused one is canceled", () => {
  const { client, settle, codes, begin } = connect();
  // Enough half-sent messages to make the server pause later streams.
  const headers = new PreparedHeaders([
    ...[":method", "POST", ":scheme", "http", ":path", PATH],
    ...["content-type", "application/grpc"],
  ]);
  const halves = Array.from({ length: 12 }, () => {
    const stream = client.http2.openStream(headers, undefined, false);
    client.http2.sendData(stream, Buffer.concat([Buffer.of(0), uint32(1_000_000)]), false);
    client.http2.sendData(stream, Buffer.alloc(60_000), false);
    return stream;
  });
  settle();
  for (let count = 0; count < 10; count += 1) begin();
  settle();
  assert.deepEqual(codes, []);
  for (const stream of halves) client.http2.resetStream(stream, 8);
  settle();
  assert.deepEqual(codes, Array(10).fill(0));
});
