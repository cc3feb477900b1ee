import assert from "node:assert/strict";
import { test } from "node:test";
import type { HttpBody, HttpBodyEvents } from "#io";
import { BodyStream } from "./body-stream.ts";

/** Regression: receiving a 1 GB snapshot in 64 KiB chunks caused forty major GCs. */
test("BodyStream: frees a chunk's memory when the next chunk is requested", async () => {
  let events: HttpBodyEvents | undefined;
  const body: HttpBody = {
    start: (given) => {
      events = given;
    },
    pause: () => undefined,
    resume: () => undefined,
    destroy: () => undefined,
  };
  const stream = new BodyStream(body, 1_000);
  const shared = Buffer.from(new ArrayBuffer(8), 2, 4);
  events?.onData(Buffer.from(new ArrayBuffer(8)));
  events?.onData(shared);
  events?.onEnd({});
  const chunks: Buffer[] = [];
  for await (const chunk of stream.chunks()) {
    assert.equal(chunk.length, chunks.length === 0 ? 8 : 4);
    assert.equal(chunks[0]?.length ?? 0, 0);
    chunks.push(chunk);
  }
  // A chunk that shares its ArrayBuffer must not be freed.
  assert.equal(shared.length, 4);
});
