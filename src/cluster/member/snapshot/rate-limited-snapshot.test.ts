import assert from "node:assert/strict";
import { test } from "node:test";
import type { SnapshotSource } from "#io";
import { ManualTime } from "#fakes";
import { rateLimitedSnapshot } from "./rate-limited-snapshot.ts";

const turns = () => new Promise((resolve) => setImmediate(resolve));

test("rateLimitedSnapshot: limits the rate from any offset, and closes the wrapped snapshot", async () => {
  const time = new ManualTime();
  let isClosed = false;
  const whole: SnapshotSource = {
    format: "store",
    sizeBytes: 3_000,
    async *read(offset) {
      for (let at = offset; at < 3_000; at += 1_000) yield Buffer.alloc(1_000, at / 1_000);
    },
    close: () => {
      isClosed = true;
    },
  };
  const source = rateLimitedSnapshot(whole, { clock: time, timers: time, bytesPerSecond: 10_000 });
  assert.deepEqual([source.format, source.sizeBytes], ["store", 3_000]);
  const chunks: number[] = [];
  const all = (async () => {
    for await (const chunk of source.read(1_000)) chunks.push(chunk[0] as number);
  })();
  await turns();
  assert.deepEqual(chunks, [1]);
  time.advance(99);
  await turns();
  assert.deepEqual(chunks, [1]);
  time.advance(1);
  await turns();
  assert.deepEqual(chunks, [1, 2]);
  time.advance(100);
  await all;
  source.close();
  assert.equal(isClosed, true);
});
