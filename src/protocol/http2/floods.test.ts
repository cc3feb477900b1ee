/** Known HTTP/2 resource-exhaustion attacks, and the limit that stops each. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Http2Recorder, literalBlock, rawFrame, readFrames, settings, uint32 } from "#fakes";
import { Http2Connection } from "./connection.ts";
import { ErrorCode } from "./error-code.ts";
import { FloodGuard } from "./flood-guard.ts";
import { Flag, FrameType, PREFACE, Setting } from "./frame.ts";
import { PreparedHeaders } from "./hpack-encoder.ts";
import { HTTP2_LIMITS_DEFAULT, type Http2Limits } from "./limits.ts";
import { OutputBuffer } from "./output.ts";
import type { Stream } from "./stream.ts";

const { DATA, HEADERS, PRIORITY, RST_STREAM, SETTINGS, PING, WINDOW_UPDATE, CONTINUATION } =
  FrameType;
const { END_STREAM, END_HEADERS } = Flag;
const GET = literalBlock(":method", "GET", ":scheme", "http", ":path", "/a");

function server(limits: Partial<Http2Limits> = {}, peerSettings = settings()) {
  const recorder = new Http2Recorder<Stream<string>>();
  const http2 = new Http2Connection<string>({
    role: "server",
    limits: { ...HTTP2_LIMITS_DEFAULT, ...limits },
    events: recorder,
  });
  http2.start(0);
  http2.receive(Buffer.concat([PREFACE, rawFrame(SETTINGS, 0, 0, peerSettings)]), 0);
  http2.takeOutput();
  return { recorder, http2 };
}

function request(id: number, flags: number = END_STREAM, block = GET): Buffer {
  return rawFrame(HEADERS, END_HEADERS | flags, id, block);
}

/** Sends `frame(n)` until the connection closes; returns how many it took. */
function flood(
  http2: Http2Connection<string>,
  frame: (number: number) => Buffer,
  framesMax = 50_000,
): number {
  let sent = 0;
  while (!http2.isClosed && sent < framesMax) {
    http2.receive(frame(sent), http2.nowMs);
    http2.takeOutput();
    sent += 1;
  }
  return sent;
}

test("Http2Connection: rapid resets (CVE-2023-44487) cause ENHANCE_YOUR_CALM", () => {
  const { http2, recorder } = server();
  const sent = flood(http2, (number) =>
    Buffer.concat([request(number * 2 + 1), rawFrame(RST_STREAM, 0, number * 2 + 1, uint32(8))]),
  );
  assert.equal(recorder.closed?.code, ErrorCode.ENHANCE_YOUR_CALM);
  assert.equal(sent, HTTP2_LIMITS_DEFAULT.rapidResetsMax + 1);
  assert.equal(http2.streamCount, 0);
});

test("Http2Connection: provoked server resets (CVE-2025-8671) cause ENHANCE_YOUR_CALM", () => {
  const { http2, recorder } = server();
  flood(http2, (number) =>
    Buffer.concat([request(number * 2 + 1), rawFrame(WINDOW_UPDATE, 0, number * 2 + 1, uint32(0))]),
  );
  assert.equal(recorder.closed?.code, ErrorCode.ENHANCE_YOUR_CALM);
});

test("Http2Connection: resets of answered or old streams are not a flood", () => {
  const { http2, recorder } = server();
  for (let number = 0; number < 5_000; number += 1) {
    const id = number * 2 + 1;
    http2.receive(request(id, 0), number);
    const stream = recorder.streams.get(id) as Stream<string>;
    if (number % 2 === 0) http2.sendHeaders(stream, [":status", "200"], false);
    http2.receive(rawFrame(RST_STREAM, 0, id, uint32(8)), number + (number % 2) * 2_000);
    http2.takeOutput();
  }
  assert.equal(http2.isClosed, false);
});

// Regression: with no leader, clients reset each call at its timeout. Every reset within a second
// counted as rapid, so the connection was closed, along with its watches.
test("Http2Connection: 1,000 calls a second canceled after 100 ms are not a flood", () => {
  const { http2 } = server();
  for (let number = 0; number < 5_000; number += 1) {
    http2.receive(request(number * 2 + 1), number);
    const givenUp = number - 100;
    if (givenUp >= 0) http2.receive(rawFrame(RST_STREAM, 0, givenUp * 2 + 1, uint32(8)), number);
    http2.takeOutput();
  }
  assert.equal(http2.isClosed, false);
});

test("Http2Connection: rapid resets at a low rate are tolerated", () => {
  const { http2 } = server();
  for (let number = 0; number < 5_000; number += 1) {
    const id = number * 2 + 1;
    http2.receive(
      Buffer.concat([request(id), rawFrame(RST_STREAM, 0, id, uint32(8))]),
      number * 20,
    );
    http2.tick(number * 20);
  }
  assert.equal(http2.isClosed, false);
});

test("Http2Connection: endless CONTINUATION frames (CVE-2024-27316) cause ENHANCE_YOUR_CALM", () => {
  const { continuationFramesMax, headerBlockBytesMax } = HTTP2_LIMITS_DEFAULT;
  const cases: [Buffer, number][] = [
    [Buffer.alloc(0), continuationFramesMax + 1],
    [Buffer.alloc(16_000, 0x82), Math.ceil(headerBlockBytesMax / 16_000)],
  ];
  for (const [chunk, framesMax] of cases) {
    const { http2, recorder } = server();
    http2.receive(rawFrame(HEADERS, 0, 1, GET), 0);
    const sent = flood(http2, () => rawFrame(CONTINUATION, 0, 1, chunk));
    assert.equal(recorder.closed?.code, ErrorCode.ENHANCE_YOUR_CALM);
    assert.ok(sent <= framesMax, String(sent));
  }
});

test("Http2Connection: floods of control, empty or unknown frames cause ENHANCE_YOUR_CALM", () => {
  const frames: [string, Buffer][] = [
    ["PING (CVE-2019-9512)", rawFrame(PING, 0, 0, "12345678")],
    ["SETTINGS (CVE-2019-9515)", rawFrame(SETTINGS, 0, 0, settings(4, 1000))],
    ["PRIORITY (CVE-2019-9513)", rawFrame(PRIORITY, 0, 3, "abcde")],
    ["WINDOW_UPDATE", rawFrame(WINDOW_UPDATE, 0, 1, uint32(1))],
    ["empty DATA (CVE-2019-9518)", rawFrame(DATA, 0, 1)],
    ["DATA of padding", rawFrame(DATA, Flag.PADDED, 1, Buffer.of(1, 0))],
    ["DATA on a closed stream", rawFrame(DATA, 0, 3, "x")],
    ["an unknown type", rawFrame(0xbb, 0, 0, "x")],
  ];
  for (const [what, frame] of frames) {
    const { http2, recorder } = server();
    http2.receive(request(1, 0), 0);
    http2.receive(request(3), 0);
    http2.sendHeaders(recorder.streams.get(3) as Stream<string>, [":status", "200"], true);
    const sent = flood(http2, () => frame);
    assert.equal(recorder.closed?.code, ErrorCode.ENHANCE_YOUR_CALM, what);
    assert.ok(sent <= HTTP2_LIMITS_DEFAULT.overheadFramesMax + 5, what);
  }
});

test("Http2Connection: PINGs mixed with data or sent slowly are not a flood", () => {
  const { http2 } = server();
  http2.receive(request(1, 0), 0);
  const mixed = Buffer.concat([rawFrame(DATA, 0, 1, "x"), rawFrame(PING, 0, 0, "12345678")]);
  assert.equal(
    flood(http2, () => mixed),
    50_000,
  );
  const slow = server();
  for (let nowMs = 0; nowMs < 60_000; nowMs += 2) {
    slow.http2.receive(rawFrame(PING, 0, 0, "12345678"), nowMs);
    slow.http2.takeOutput();
    slow.http2.tick(nowMs);
  }
  assert.equal(slow.http2.isClosed, false);
});

// grpc-go replies to DATA with a WINDOW_UPDATE and a PING to estimate bandwidth. Regression: DATA
// offset only one of them, so a watch with 2,500 events a second was closed after ten seconds.
const MEASURE = Buffer.concat([
  rawFrame(WINDOW_UPDATE, 0, 0, uint32(100)),
  rawFrame(PING, 0, 0, Buffer.alloc(8)),
]);

test("Http2Connection: a grpc-go client's bandwidth probes at 2,500 events/s are not a flood", () => {
  const { http2, recorder } = server();
  http2.receive(request(1, 0), 0);
  const stream = recorder.streams.get(1) as Stream<string>;
  http2.sendHeaders(stream, [":status", "200"], false);
  const windowUpdate = rawFrame(WINDOW_UPDATE, 0, 1, uint32(10_000));
  for (let sent = 0; sent < 50_000; sent += 1) {
    const nowMs = sent * 0.4;
    if (sent % 125 === 0) http2.tick(nowMs);
    http2.sendData(stream, Buffer.alloc(100), false);
    http2.takeOutput();
    http2.receive(sent % 100 === 0 ? Buffer.concat([MEASURE, windowUpdate]) : MEASURE, nowMs);
  }
  assert.equal(http2.isClosed, false);
});

test("Http2Connection: a grpc-go server's bandwidth probes at 4,000 calls/s are not a flood", () => {
  const events = new Http2Recorder<Stream<string>>();
  const http2 = new Http2Connection<string>({
    role: "client",
    limits: HTTP2_LIMITS_DEFAULT,
    events,
  });
  http2.start(0);
  http2.receive(rawFrame(SETTINGS, 0, 0, settings()), 0);
  const headers = new PreparedHeaders([":method", "POST", ":scheme", "http", ":path", "/a"]);
  const refused = literalBlock(":status", "200", "grpc-status", "3");
  for (let sent = 0; sent < 40_000; sent += 1) {
    const nowMs = sent * 0.25;
    if (sent % 200 === 0) http2.tick(nowMs);
    const stream = http2.openStream(headers, undefined, false);
    http2.sendData(stream, Buffer.alloc(10), true);
    http2.takeOutput();
    http2.receive(MEASURE, nowMs);
    http2.receive(rawFrame(HEADERS, END_HEADERS | END_STREAM, stream.id, refused), nowMs);
  }
  assert.equal(http2.isClosed, false);
});

test("Http2Connection: SETTINGS frames that resize many streams' windows reach the flood limit sooner", () => {
  const { http2, recorder } = server();
  for (let number = 0; number < 6_400; number += 1) http2.receive(request(number * 2 + 1), 0);
  const sent = flood(http2, (number) => rawFrame(SETTINGS, 0, 0, settings(4, 1000 + number)));
  assert.equal(recorder.closed?.code, ErrorCode.ENHANCE_YOUR_CALM);
  assert.ok(sent < 200);
});

test("Http2Connection: an oversized header list resets the stream but keeps HPACK in sync", () => {
  const { http2, recorder } = server({ headerListBytesMax: 4_096 });
  const insert = Buffer.concat([
    Buffer.from("400161", "hex"),
    Buffer.of(0x7f, 0xc9, 0x0f),
    Buffer.alloc(2120, 0x62),
  ]);
  http2.receive(
    request(1, END_STREAM, Buffer.concat([GET, insert, Buffer.alloc(10_000, 0xbe)])),
    0,
  );
  const frames = readFrames(Buffer.concat(http2.takeOutput()));
  assert.deepEqual(
    frames.map((frame) => [frame.type, frame.streamId, frame.payload.readUInt32BE(0)]),
    [[RST_STREAM, 1, ErrorCode.ENHANCE_YOUR_CALM]],
  );
  http2.receive(request(3, END_STREAM, Buffer.concat([GET, Buffer.of(0xbe)])), 0);
  assert.match(recorder.take().join(), /^3: headers .* a=b{2120} END$/);
});

test("Http2Connection: streams above the limit get REFUSED_STREAM, and others continue (FR-04)", () => {
  const { http2, recorder } = server({ concurrentStreamsMax: 2 });
  http2.receive(Buffer.concat([request(1), request(3), request(5)]), 0);
  const [frame] = readFrames(Buffer.concat(http2.takeOutput()));
  assert.deepEqual(
    [frame?.type, frame?.streamId, frame?.payload.readUInt32BE(0)],
    [RST_STREAM, 5, ErrorCode.REFUSED_STREAM],
  );
  http2.sendHeaders(recorder.streams.get(1) as Stream<string>, [":status", "200"], true);
  http2.receive(request(7), 0);
  assert.equal(http2.streamCount, 2);
});

test("Http2Connection: a peer that grants no window has new streams refused, then is closed", () => {
  const limits = { queuedBytesRefuse: 10_000, queuedBytesMax: 15_000 };
  const { http2, recorder } = server(limits, settings(Setting.INITIAL_WINDOW_SIZE, 0));
  for (const id of [1, 3, 5]) http2.receive(request(id), 0);
  const answer = (id: number): void => {
    const stream = recorder.streams.get(id) as Stream<string>;
    http2.sendHeaders(stream, [":status", "200"], false);
    http2.sendData(stream, Buffer.alloc(8_000), true);
  };
  answer(1);
  answer(3);
  http2.takeOutput();
  http2.receive(request(7), 0);
  const [frame] = readFrames(Buffer.concat(http2.takeOutput()));
  assert.deepEqual([frame?.type, frame?.streamId], [RST_STREAM, 7]);
  answer(5);
  assert.equal(recorder.closed?.code, ErrorCode.ENHANCE_YOUR_CALM);
  assert.equal(http2.queuedBytes, 0);
});

test("Http2Connection: one message may exceed the send queue limit, but more closes the connection", () => {
  // Regression: a 270 MB response always closed the connection, although the client was reading.
  const { http2, recorder } = server({ queuedBytesMax: 100_000 });
  http2.receive(Buffer.concat([request(1), request(3)]), 0);
  const [large, small] = [1, 3].map((id) => recorder.streams.get(id) as Stream<string>);
  http2.sendHeaders(large as Stream<string>, [":status", "200"], false);
  http2.sendData(large as Stream<string>, Buffer.alloc(500_000), false);
  assert.ok(http2.queuedBytes > 100_000);
  http2.receive(rawFrame(WINDOW_UPDATE, 0, 0, uint32(1_000_000)), 0);
  http2.receive(rawFrame(WINDOW_UPDATE, 0, 1, uint32(1_000_000)), 0);
  while (http2.takeOutput().length > 0);
  assert.deepEqual([http2.queuedBytes, http2.isClosed], [0, false]);
  http2.sendHeaders(small as Stream<string>, [":status", "200"], false);
  http2.sendData(small as Stream<string>, Buffer.alloc(500_000), false);
  http2.sendData(small as Stream<string>, Buffer.alloc(1), false);
  assert.equal(recorder.closed?.code, ErrorCode.ENHANCE_YOUR_CALM);
});

test("Http2Connection: closes when unread output exceeds the limit", () => {
  const { http2, recorder } = server({ outputBytesMax: 10_000 });
  http2.setOutputBlocked(true);
  let sent = 0;
  while (!http2.isClosed && sent < 10_000) {
    http2.receive(rawFrame(PING, 0, 0, "12345678"), 0);
    sent += 1;
  }
  assert.equal(recorder.closed?.code, ErrorCode.ENHANCE_YOUR_CALM);
  assert.ok(sent < 600);
});

test("Http2Connection: while the socket is blocked, data stays in the stream's queue", () => {
  const { http2, recorder } = server();
  http2.receive(request(1), 0);
  const stream = recorder.streams.get(1) as Stream<string>;
  http2.sendHeaders(stream, [":status", "200"], false);
  http2.takeOutput();
  http2.setOutputBlocked(true);
  assert.equal(http2.reserveData(stream, 10, false), -1);
  http2.sendData(stream, Buffer.alloc(1_000), false);
  assert.deepEqual([http2.output.pendingBytes, stream.queuedBytes], [0, 1_000]);
  http2.setOutputBlocked(false);
  assert.deepEqual([http2.output.pendingBytes, stream.queuedBytes], [1_009, 0]);
});

test("Http2Connection: closes after two minutes without the peer's SETTINGS", () => {
  const recorder = new Http2Recorder<Stream<string>>();
  const limits = HTTP2_LIMITS_DEFAULT;
  const http2 = new Http2Connection<string>({ role: "server", limits, events: recorder });
  http2.start(1_000);
  http2.receive(PREFACE, 1_000);
  http2.tick(121_000);
  assert.equal(http2.isClosed, false);
  http2.tick(121_001);
  assert.equal(recorder.closed?.code, ErrorCode.SETTINGS_TIMEOUT);
});

test("FloodGuard: useful frames offset overhead, and both counters decay over time", () => {
  const limits = { ...HTTP2_LIMITS_DEFAULT, overheadFramesMax: 2, rapidResetsMax: 1 };
  const guard = new FloodGuard(limits);
  guard.tick(0);
  for (let number = 0; number < 10; number += 1) {
    guard.overhead();
    guard.useful();
  }
  guard.overhead(2);
  assert.throws(() => guard.overhead());
  guard.rapidReset();
  assert.throws(() => guard.rapidReset());
  guard.tick(60_000);
  guard.overhead(2);
  guard.rapidReset();
});

test("OutputBuffer: taken bytes are not overwritten, and onOutput fires once per batch", () => {
  let signals = 0;
  const output = new OutputBuffer(() => (signals += 1));
  const first = output.reserve(4);
  output.buffer.fill("a", first, first + 4);
  const [taken] = output.take();
  for (let number = 0; number < 3; number += 1) {
    const at = output.reserve(2_000);
    output.buffer.fill("b", at, at + 2_000);
  }
  assert.equal(taken?.toString(), "aaaa");
  assert.equal(output.pendingBytes, 6_000);
  assert.equal(Buffer.concat(output.take()).length, 6_000);
  assert.equal(signals, 2);
  output.release();
  assert.equal(output.buffer.length, 0);
});
