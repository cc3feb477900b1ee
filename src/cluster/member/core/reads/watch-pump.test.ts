import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime, ModelStore, WatchRecorder } from "#fakes";
import { Scheduler } from "#scheduler";
import { texts, watchOf } from "../../../../../test/support/fixtures/watch-hub.ts";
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

function shortIntervalPump(time: ManualTime, isPaused: () => boolean): WatchPump {
  return new WatchPump({
    state: { current: { store: new ModelStore() } },
    isPaused,
    progressIntervalMs: 100,
    fragmentBytesMax: 1_000_000,
    ...{ clock: time, timers: time, scheduler: new Scheduler(time, time) },
    entropy: { bytes: () => Buffer.alloc(2) },
    onBroken: assert.fail,
  });
}

test("WatchPump: a short progress interval → the first notification comes after one, without a tick (WA-12)", () => {
  const time = new ManualTime();
  const pump = shortIntervalPump(time, () => false);
  const sink = new WatchRecorder();
  pump.openStream(sink).create(watchOf({ progressNotify: true }));
  time.advance(99);
  assert.deepEqual(
    texts(sink.take()).filter((text) => text.startsWith("progress")),
    [],
  );
  time.advance(1);
  assert.deepEqual(texts(sink.take()), ["progress 0:1"]);
});

/** Regression: a diverged member reported a revision, and its client resumed past a real event. */
test("WatchPump: the member is quarantined → no progress is reported until that ends", () => {
  const time = new ManualTime();
  let isQuarantined = false;
  const pump = shortIntervalPump(time, () => isQuarantined);
  const sink = new WatchRecorder();
  const stream = pump.openStream(sink);
  stream.create(watchOf({ progressNotify: true }));
  time.advance(1);
  sink.take();
  isQuarantined = true;
  stream.requestProgress();
  time.advance(100);
  pump.hub.tick(time.monotonicMs());
  assert.deepEqual(texts(sink.take()), []);
  isQuarantined = false;
  pump.hub.tick(time.monotonicMs());
  time.advance(1);
  assert.deepEqual(texts(sink.take()), ["progress 0:1", "progress -1:1"]);
});
