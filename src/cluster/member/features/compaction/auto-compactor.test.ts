import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime } from "../../../../../test/support/fakes/manual-time.ts";
import { AutoCompactor } from "./auto-compactor.ts";
import type { Retention } from "../../core/common/settings.ts";

const MINUTE_MS = 60_000;

function setUp(retention: Retention, { isRefused = false } = {}) {
  const time = new ManualTime();
  const compacted: number[] = [];
  const store = { revision: 1, compactRevision: -1 };
  const compactor = new AutoCompactor({
    retention,
    clock: time,
    timers: time,
    currentRevision: () => store.revision,
    compactRevision: () => store.compactRevision,
    compact: (revision) => {
      compacted.push(revision);
      if (!isRefused) store.compactRevision = revision;
    },
  });
  return { time, compacted, store, compactor };
}

test("AutoCompactor: revision mode keeps the newest N revisions, every 5 minutes (CP-08)", () => {
  const { time, compacted, store } = setUp({ mode: "revision", revisions: 100 });
  store.revision = 50;
  time.advance(5 * MINUTE_MS);
  assert.deepEqual(compacted, [], "nothing is older than the newest 100");
  store.revision = 350;
  time.advance(5 * MINUTE_MS - 1);
  assert.deepEqual(compacted, []);
  time.advance(1);
  assert.deepEqual(compacted, [250]);
  time.advance(5 * MINUTE_MS);
  assert.deepEqual(compacted, [250], "nothing new, nothing to compact");
});

test("AutoCompactor: periodic mode compacts to the revision of one period ago (CP-08)", () => {
  const { time, compacted, store } = setUp({ mode: "periodic", periodMs: 10 * MINUTE_MS });
  for (let minute = 1; minute <= 10; minute += 1) {
    store.revision = minute * 10;
    time.advance(MINUTE_MS);
  }
  assert.deepEqual(compacted, [], "one full period has not been seen yet");
  time.advance(MINUTE_MS);
  assert.deepEqual(compacted, [10], "the revision seen at the first sample, one period ago");
});

test("AutoCompactor: with a long period, compacts hourly after the first period (CP-08)", () => {
  const { time, compacted, store } = setUp({ mode: "periodic", periodMs: 24 * 60 * MINUTE_MS });
  for (let hour = 1; hour <= 27; hour += 1) {
    store.revision = hour;
    time.advance(60 * MINUTE_MS);
  }
  assert.deepEqual(compacted, [1, 2, 3]);
});

/**
 * Regression: a compaction that was refused, or fell due on a follower, counted as done. Over quota
 * the revision stands still, so it was never retried and no space was freed.
 */
test("AutoCompactor: retries a refused compaction even if the revision is unchanged (CP-08)", () => {
  for (const retention of [
    { mode: "revision", revisions: 100 },
    { mode: "periodic", periodMs: 5 * MINUTE_MS },
  ] as const) {
    const { time, compacted, store } = setUp(retention, { isRefused: true });
    store.revision = 350;
    time.advance(20 * MINUTE_MS);
    const revision = compacted[0] as number;
    assert.ok(compacted.length > 1, retention.mode);
    store.compactRevision = revision;
    compacted.length = 0;
    time.advance(20 * MINUTE_MS);
    assert.deepEqual(compacted, [], "it is compacted now, whoever did it");
  }
});

test("AutoCompactor: does nothing when off or closed (CP-08)", () => {
  const off = setUp({ mode: "off" });
  off.store.revision = 1000;
  off.time.advance(48 * 60 * MINUTE_MS);
  assert.deepEqual(off.compacted, []);
  const closed = setUp({ mode: "revision", revisions: 1 });
  closed.store.revision = 1000;
  closed.compactor.close();
  closed.time.advance(60 * MINUTE_MS);
  assert.deepEqual(closed.compacted, []);
});

test("AutoCompactor: a period of a few nanoseconds → compacts to the newest revision", () => {
  const { time, compacted, store } = setUp({ mode: "periodic", periodMs: 5e-6 });
  store.revision = 7;
  time.advance(1e-4);
  assert.deepEqual(compacted, [7]);
});
