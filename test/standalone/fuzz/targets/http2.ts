/** The frames after a connection's preface. The first byte chooses the role and the chunks. */
import assert from "node:assert/strict";
import { Http2Recorder, literalBlock, rawFrame, readFrames, settings, uint32 } from "#fakes";
import { HTTP2_LIMITS_DEFAULT, Http2Connection, PreparedHeaders, type Stream } from "#http2";
import { PREFACE } from "../../../../src/protocol/http2/frame.ts";
import { chunksOf, withChoice } from "../target.ts";

export const SOURCES = ["connection.ts", "frame-reader.ts", "flood-guard.ts", "send-queue.ts"].map(
  (file) => `src/protocol/http2/${file}`,
);

const REQUEST = [":method", "POST", ":scheme", "http", ":path", "/a"];
const BODY = Buffer.alloc(70_000);
const limits = {
  ...HTTP2_LIMITS_DEFAULT,
  streamWindowBytes: 1_000,
  concurrentStreamsMax: 4,
  headerListBytesMax: 500,
  queuedBytesMax: 300_000,
};

export function seeds(): Buffer[] {
  const start = [rawFrame(4, 0, 0, settings(4, 100)), rawFrame(4, 1, 0)];
  const end = [
    rawFrame(0, 8, 1, Buffer.of(1, 7, 7, 0)),
    rawFrame(1, 1, 1),
    rawFrame(9, 4, 1, literalBlock("grpc-status", "0")),
    rawFrame(8, 0, 0, uint32(1_000)),
    rawFrame(6, 0, 0, Buffer.alloc(8)),
    rawFrame(3, 0, 1, uint32(8)),
  ];
  return [
    withChoice(2, ...start, rawFrame(1, 4, 1, literalBlock(...REQUEST)), ...end),
    withChoice(3, ...start, rawFrame(1, 4, 1, literalBlock(":status", "200")), ...end),
  ];
}

export function fuzz(input: Buffer): boolean {
  const choice = input[0] ?? 0;
  const role = choice % 2 === 0 ? "server" : "client";
  const events = new Http2Recorder<Stream<string>>();
  const http2 = new Http2Connection<string>({ role, limits, events });
  http2.start(0);
  http2.takeOutput();
  if (role === "server") http2.receive(Buffer.from(PREFACE), 0);
  else {
    http2.receive(rawFrame(4, 0, 0), 0);
    const stream = http2.openStream(new PreparedHeaders(REQUEST), undefined, false);
    http2.sendData(stream!, BODY, true, true);
  }
  events.onRequest = (stream) => {
    if (stream.headersSent) return;
    http2.sendHeaders(stream, [":status", "200"], false);
    http2.sendData(stream, BODY, stream.id % 4 === 3, true);
  };
  let nowMs = 0;
  for (const chunk of chunksOf(input.subarray(1), 1 + choice ** 2)) {
    http2.receive(chunk, (nowMs += 1));
    const queued = [...http2.streams()].reduce((sum, stream) => sum + stream.queuedBytes, 0);
    assert.equal(http2.queuedBytes, http2.isClosed ? 0 : queued);
    readFrames(Buffer.concat(http2.takeOutput()));
  }
  const isAccepted = !http2.isClosed;
  http2.connectionLost();
  assert.equal(events.lines.filter((line) => line.startsWith("close")).length, 1);
  assert.equal(http2.queuedBytes, 0);
  return isAccepted;
}
