import assert from "node:assert/strict";
import { test } from "node:test";
import { exponentialBounds, Histogram } from "#base";
import { RecentSyncs } from "./recent-syncs.ts";

function disk() {
  const histogram = new Histogram(exponentialBounds(0.001, 2, 14));
  const syncs = new RecentSyncs(histogram);
  let nowMs = 0;
  syncs.tick(nowMs);
  return {
    syncs,
    sync: (count: number, seconds: number) => {
      for (let done = 0; done < count; done += 1) histogram.observe(seconds);
    },
    wait: (seconds: number) => {
      for (let done = 0; done < seconds; done += 1) syncs.tick((nowMs += 1_000));
    },
  };
}

test("recent syncs: a few slow ones after many fast ones → slow, until 30 s have passed", () => {
  const { syncs, sync, wait } = disk();
  assert.deepEqual([syncs.p99Seconds, syncs.isSlow], [undefined, false]);
  sync(50_000, 0.002);
  assert.deepEqual([syncs.p99Seconds, syncs.isSlow], [0.002, false]);
  wait(10);
  sync(3, 0.2);
  wait(29);
  assert.deepEqual([syncs.p99Seconds, syncs.isSlow], [0.256, true]);
  wait(1);
  assert.deepEqual([syncs.p99Seconds, syncs.isSlow], [undefined, false]);
});

test("recent syncs: one slow sync → not slow, unless it took over a second", () => {
  const { syncs, sync } = disk();
  sync(1, 0.5);
  assert.equal(syncs.isSlow, false);
  sync(1, 60);
  assert.deepEqual([syncs.p99Seconds, syncs.isSlow], [Infinity, true]);
});
