import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import { ManualTime } from "#fakes";
import { StallDetector } from "./stall-detector.ts";
import type { Waiter } from "../../core/common/types.ts";

const HEARTBEAT_MS = 100;

/** A leader. Advancing time without `ticked` simulates a blocked event loop. */
function setUp() {
  const time = new ManualTime();
  const rounds: Waiter<void>[] = [];
  const world = { isLeader: true };
  const stalls = new StallDetector({
    clock: time,
    heartbeatMs: HEARTBEAT_MS,
    isLeader: () => world.isLeader,
    readIndex: (waiter) => void rounds.push(waiter),
  });
  const tickAfter = (ms: number) => {
    time.advance(ms);
    stalls.ticked();
  };
  return { time, rounds, world, stalls, tickAfter };
}

test("StallDetector: slightly late ticks are counted, but the leader need not confirm its leadership", () => {
  const { rounds, stalls, tickAfter } = setUp();
  tickAfter(HEARTBEAT_MS);
  tickAfter(2 * HEARTBEAT_MS);
  assert.equal(stalls.lateTicks, 0);
  tickAfter(3 * HEARTBEAT_MS);
  assert.equal(stalls.lateTicks, 1);
  assert.equal(stalls.isLeadershipUnconfirmed, false);
  assert.equal(rounds.length, 0);
});

test("StallDetector: leadership is unconfirmed after three heartbeats without a tick (LE-04)", () => {
  const { time, stalls } = setUp();
  time.advance(3 * HEARTBEAT_MS);
  assert.equal(stalls.isLeadershipUnconfirmed, false);
  time.advance(1);
  assert.equal(stalls.isLeadershipUnconfirmed, true);
});

// Regression: after SIGSTOP and SIGCONT the late tick ran before a renewal that had waited in the
// socket, so a long-deposed leader renewed the lease on its own.
test("StallDetector: after a stall, leadership is unconfirmed until a read round succeeds (LE-04)", () => {
  const { rounds, stalls, tickAfter } = setUp();
  tickAfter(5_000);
  assert.equal(stalls.isLeadershipUnconfirmed, true);
  tickAfter(HEARTBEAT_MS);
  assert.equal(rounds.length, 1, "one round at a time");
  rounds[0]?.done();
  assert.equal(stalls.isLeadershipUnconfirmed, false);
  tickAfter(HEARTBEAT_MS);
  assert.equal(rounds.length, 1);
});

test("StallDetector: a ReadIndex round does not confirm leadership after a stall that began later than the round (LE-04)", () => {
  const { rounds, stalls, tickAfter } = setUp();
  tickAfter(5_000);
  tickAfter(5_000);
  rounds[0]?.done();
  assert.equal(stalls.isLeadershipUnconfirmed, true);
  tickAfter(HEARTBEAT_MS);
  rounds[1]?.done();
  assert.equal(stalls.isLeadershipUnconfirmed, false);
});

test("StallDetector: a failed ReadIndex round is retried, but not once the member is a follower", () => {
  const { rounds, world, stalls, tickAfter } = setUp();
  tickAfter(5_000);
  rounds[0]?.refused(errors.Timeout);
  assert.equal(stalls.isLeadershipUnconfirmed, true);
  tickAfter(HEARTBEAT_MS);
  assert.equal(rounds.length, 2);
  world.isLeader = false;
  tickAfter(HEARTBEAT_MS);
  assert.equal(stalls.isLeadershipUnconfirmed, false);
});
