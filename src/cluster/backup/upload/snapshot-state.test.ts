import assert from "node:assert/strict";
import { test } from "node:test";
import { AssertionError } from "#base";
import { GAP_SNAPSHOT_MS, RETRY_MS } from "../limits.ts";
import { nextSnapshotState, SNAPSHOT_START, type SnapshotEvent } from "./snapshot-state.ts";

const PERIOD_MS = 900_000;
const FAILURE: SnapshotEvent = { kind: "failed", error: "full" };

class Schedule {
  state = SNAPSHOT_START;
  nowMs = 0;
  storeBytes = 1;
  readonly settings = { periodMs: PERIOD_MS, isPeriodBySize: false };

  send(...events: (SnapshotEvent | Exclude<SnapshotEvent["kind"], "begin" | "failed">)[]): this {
    const { settings, nowMs, storeBytes } = this;
    const inputs = { settings, nowMs, sizes: () => ({ storeBytes, logBytes: 0 }) };
    for (const one of events) {
      const event = typeof one === "string" ? { kind: one } : one;
      this.state = nextSnapshotState(this.state, event, inputs);
    }
    return this;
  }

  /** Lets the timer fire, and returns how long that took. */
  wait(): number {
    const { phase } = this.state;
    assert.ok("atMs" in phase, `no timer in phase ${phase.kind}`);
    const waitedMs = phase.atMs - this.nowMs;
    this.nowMs = phase.atMs;
    this.send("timer");
    return waitedMs;
  }
}

function running(): Schedule {
  return new Schedule().send({ kind: "begin", ageMs: Infinity }, "timer", "uploading");
}

test("nextSnapshotState: the first snapshot is due a period after the newest one, or at once", () => {
  const waits = [Infinity, PERIOD_MS + 1, 100].map((ageMs) =>
    new Schedule().send({ kind: "begin", ageMs }).wait(),
  );
  assert.deepEqual(waits, [0, 0, PERIOD_MS - 100]);
});

test("nextSnapshotState: failures → four quick retries in each period, until one is stored", () => {
  const schedule = running();
  const waits = Array.from({ length: 6 }, () => schedule.send(FAILURE, "ended").wait());
  assert.deepEqual(waits, [RETRY_MS, RETRY_MS, RETRY_MS, RETRY_MS, PERIOD_MS, RETRY_MS]);
  assert.equal(schedule.state.failure?.error, "full");
  assert.equal(schedule.send("stored", "ended").wait(), PERIOD_MS);
  assert.equal(schedule.state.failure, undefined);
});

test("nextSnapshotState: a gap → a snapshot a minute after the last, unless one is due earlier", () => {
  const schedule = running().send("stored", "ended");
  schedule.nowMs += 10_000;
  assert.equal(schedule.send("gap").wait(), GAP_SNAPSHOT_MS - 10_000);
  assert.equal(schedule.send("uploading", FAILURE, "ended", "gap").wait(), RETRY_MS);
  schedule.send("uploading", "stored", "ended").nowMs += 2 * GAP_SNAPSHOT_MS;
  assert.equal(schedule.send("gap").wait(), 0);
});

test("nextSnapshotState: gaps during and after a snapshot → one more, after a minute's rest", () => {
  const schedule = running().send("gap");
  schedule.nowMs += 5 * GAP_SNAPSHOT_MS;
  assert.equal(schedule.send("stored", "ended", "gap").wait(), GAP_SNAPSHOT_MS);
  assert.equal(schedule.send("uploading", "stored", "ended").wait(), PERIOD_MS);
});

test("nextSnapshotState: archiving starts over and finds its gap again → still an early snapshot", () => {
  const schedule = running().send("stored", "ended", "gap", { kind: "begin", ageMs: 0 }, "gap");
  assert.equal(schedule.wait(), GAP_SNAPSHOT_MS);
});

test("nextSnapshotState: archiving starts over during a snapshot → no second one beside it", () => {
  assert.equal(running().send({ kind: "begin", ageMs: Infinity }).state.phase.kind, "running");
});

test("nextSnapshotState: a period by size → decided again after each shortest period", () => {
  const schedule = running();
  schedule.settings.isPeriodBySize = true;
  schedule.storeBytes = 7 * 1024 ** 3;
  assert.equal(schedule.send("stored", "ended").wait(), PERIOD_MS);
  assert.equal(schedule.state.phase.kind, "undecided");
  schedule.storeBytes = 1;
  assert.deepEqual([schedule.wait(), schedule.wait()], [PERIOD_MS, 0]);
  assert.equal(schedule.state.phase.kind, "running");
});

test("nextSnapshotState: standing by → forgets the failure and schedules nothing", () => {
  const { state } = running().send(FAILURE, "ended", "standBy", "gap");
  assert.deepEqual([state.phase.kind, state.failure], ["standingBy", undefined]);
  assert.throws(() => running().send("standBy"), AssertionError);
});

test("nextSnapshotState: closed → stays closed", () => {
  const { state } = running().send("close", "ended", "gap", "standBy", { kind: "begin", ageMs: 0 });
  assert.equal(state.phase.kind, "closed");
});
