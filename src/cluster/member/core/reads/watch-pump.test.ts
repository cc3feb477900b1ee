import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime, ModelStore, WatchRecorder } from "#fakes";
import { Scheduler } from "#scheduler";
import { WatchPump } from "./watch-pump.ts";

const INTERVAL_MS = 600_000;

/** Regression: clients that reconnected together all got progress notifications in one tick. */
test("WatchPump: progress notifications are jittered by up to a tenth of the interval (WA-12)", () => {
  const shares = [0x0000, 0x8000];
  const store = new ModelStore();
  const time = new ManualTime();
  const pump = new WatchPump({
    state: { current: { store } },
    isPaused: () => false,
    progressIntervalMs: INTERVAL_MS,
    fragmentBytesMax: 1_000_000,
    clock: time,
    scheduler: new Scheduler(time, time),
    entropy: {
      bytes: () => {
        const bytes = Buffer.alloc(2);
        bytes.writeUInt16BE(shares.shift() ?? 0);
        return bytes;
      },
    },
    onBroken: assert.fail,
  });
  const sinks = [new WatchRecorder(), new WatchRecorder()];
  for (const sink of sinks) {
    const options = { progressNotify: true, filters: [], prevKv: false, watchId: 0 };
    const range = { key: "a", rangeEnd: "", startRevision: 0, fragment: false };
    pump.openStream(sink).create({ ...range, ...options });
    sink.take();
  }
  const told = (nowMs: number): number[] => {
    pump.hub.tick(nowMs);
    return sinks.map((sink) => sink.take().length);
  };
  assert.deepEqual(told(1), [0, 0]);
  assert.deepEqual(told(1 + INTERVAL_MS), [1, 0]);
  assert.deepEqual(told(INTERVAL_MS * 1.05), [0, 0]);
  assert.deepEqual(told(1 + INTERVAL_MS * 1.05), [0, 1]);
});
