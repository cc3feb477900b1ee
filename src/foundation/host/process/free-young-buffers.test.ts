import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime } from "#fakes";
import { freeYoungBuffers } from "./free-young-buffers.ts";
import { youngMemory } from "./process-memory.ts";

const MB = 1024 * 1024;

/** Calls `allocate` each millisecond for a second. Returns the peak after the first check. */
function peakWith(memory, allocate) {
  const timers = new ManualTime();
  const timer = freeYoungBuffers(memory, timers);
  let peak = 0;
  for (let ms = 0; ms < 1_000; ms += 1) {
    allocate();
    timers.advance(1);
    if (ms > 150) peak = Math.max(peak, memory.bufferBytes());
  }
  timer.cancel();
  return peak;
}

test("freeYoungBuffers: real buffers that die young → freed before they reach 32 MB", () => {
  const before = youngMemory.bufferBytes();
  const peak = peakWith(youngMemory, () => Buffer.allocUnsafeSlow(MB / 2)) - before;
  assert.ok(peak < 32 * MB, `${peak} bytes`);
});

test("freeYoungBuffers: buffers that stay alive → one collection for each 8 MB of growth", () => {
  let [bytes, collections] = [500 * MB, 0];
  peakWith(
    { bufferBytes: () => bytes, collectYoung: () => (collections += 1) },
    () => (bytes += MB / 50),
  );
  assert.equal(collections, 2);
});
