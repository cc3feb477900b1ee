import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime } from "#fakes";
import { ProposalWindow, WINDOW_MAX, WINDOW_MIN } from "./proposal-window.ts";

const LOCAL = { isAlone: () => false, roundTripMs: () => 0 };

/** Floods a pipeline for 3 s of simulated time. Returns its use, and the last batch's latency. */
function flood(bytesPerMs: number, delayMs: number) {
  const time = new ManualTime();
  const window = new ProposalWindow(time, { isContended: true }, LOCAL);
  let [freeAtMs, latencyMs, sent] = [0, 0, 0];
  for (let step = 0; step < 30_000; step += 1) {
    time.advance(0.1);
    window.update();
    const cost = window.capacity;
    if (cost < 1_024) continue;
    freeAtMs = Math.max(freeAtMs, time.monotonicMs()) + cost / bytesPerMs;
    const doneAtMs = freeAtMs + delayMs;
    latencyMs = doneAtMs - time.monotonicMs();
    sent += cost;
    window.add(cost, () => time.monotonicMs() >= doneAtMs);
  }
  return { use: sent / (3_000 * bytesPerMs), latencyMs };
}

test("ProposalWindow: on a fast pipeline a flood keeps its throughput, and little is in flight", () => {
  const { use, latencyMs } = flood(150_000, 0.5);
  assert.ok(use > 0.9 && latencyMs < 6, `${use}, ${latencyMs} ms`);
});

test("ProposalWindow: it grows to fill a pipeline with a slow disk or distant peers", () => {
  const { use, latencyMs } = flood(150_000, 20);
  assert.ok(use > 0.8 && latencyMs < 60, `${use}, ${latencyMs} ms`);
});

test("ProposalWindow: it is wide open without contention, and forgets a batch that was lost", () => {
  const time = new ManualTime();
  const load = { isContended: false };
  const window = new ProposalWindow(time, load, LOCAL);
  assert.equal(window.size, WINDOW_MAX);
  load.isContended = true;
  window.add(WINDOW_MIN, () => false);
  window.update();
  assert.deepEqual([window.capacity, window.capacityForLight], [0, WINDOW_MIN / 2]);
  time.advance(500);
  window.update();
  assert.equal(window.capacity, window.size / 2, "nothing is in flight");
});

test("ProposalWindow: it also grows when every batch takes over half a second", () => {
  const time = new ManualTime();
  const window = new ProposalWindow(time, { isContended: true }, LOCAL);
  for (let batch = 0; batch < 15; batch += 1) {
    window.add(window.capacity, () => false);
    time.advance(600);
    window.update();
  }
  assert.ok(window.size > 4 * WINDOW_MIN, `${window.size}`);
});

test("ProposalWindow: on a follower far from its leader, it grows and stays open", () => {
  const time = new ManualTime();
  const peers = { ...LOCAL, roundTripMs: () => 300 };
  const window = new ProposalWindow(time, { isContended: true }, peers);
  const sizes: number[] = [];
  for (let step = 0; step < 4_000; step += 1) {
    time.advance(10);
    window.update();
    const doneAtMs = time.monotonicMs() + 600;
    if (window.capacity >= 1_024) window.add(window.capacity, () => time.monotonicMs() >= doneAtMs);
    sizes.push(window.size);
  }
  assert.equal(Math.min(...sizes.slice(2_000)), WINDOW_MAX);
});
