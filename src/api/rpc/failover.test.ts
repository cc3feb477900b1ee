import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime } from "#fakes";
import { Failover } from "./failover.ts";

function setUp(obstacle: string | undefined, isUnsteady = false) {
  const time = new ManualTime();
  const isStalled = obstacle === "cut off";
  const serving = { obstacle, isStalled, isUnsteady, withdraw: () => undefined };
  const member = { leader: 0n, serving };
  const failover = new Failover(
    { member, clock: time, timers: time, electionTimeoutMs: 1_000 },
    new Map(),
  );
  return { time, failover, serving };
}

/** A call of Go's client, without a deadline. */
function callWith(more = {}) {
  const metadata = { "client-api-version": "3.7", ...more };
  const call = {
    path: "/etcdserverpb.KV/Range",
    peer: { address: "client" },
    deadlineMs: Number.POSITIVE_INFINITY,
    isSentOn: false,
    metadata: (name: string) => metadata[name],
    atEnd: () => undefined,
    fail: () => void (call.isSentOn = true),
  };
  return call;
}

test("Failover: a client polls a quarantined member → each poll is sent on at once", () => {
  const { time, failover } = setUp("quarantined");
  for (let poll = 0; poll < 5; poll += 1) {
    const call = callWith();
    failover.takes(
      call,
      { isSentOn: true, inQuarantine: "refused" },
      Buffer.from("k"),
      assert.fail,
    );
    assert.equal(call.isSentOn, true);
    time.advance(1_000);
  }
});

test("Failover: a slow election → only a stream that requires no leader is moved", () => {
  const { time, failover } = setUp("cut off");
  time.advance(2_000);
  const calls = [callWith(), callWith({ hasleader: "true" })];
  for (const call of calls) failover.moveWhen(call, () => true);
  failover.check();
  assert.deepEqual(
    calls.map(({ isSentOn }) => isSentOn),
    [true, false],
  );
  failover.leaderChanged(1n);
  failover.leaderChanged(0n);
  failover.check();
  assert.equal(calls[1].isSentOn, true, "the next election has only begun");
});

test("Failover: the link to the leader loses packets → a request is sent on, and served if it keeps returning", () => {
  const { time, failover } = setUp(undefined, true);
  const attempt = () =>
    failover.takes(callWith(), { isSentOn: true }, Buffer.from("k"), assert.fail);
  assert.equal(attempt(), true);
  time.advance(125);
  assert.equal(attempt(), false);
});

test("Failover: the link to the leader loses packets → a request with a short deadline is served at once", () => {
  const { time, failover } = setUp(undefined, true);
  const isSentOnWith = (leftMs: number) => {
    const call = { ...callWith(), deadlineMs: time.monotonicMs() + leftMs };
    return failover.takes(call, { isSentOn: true }, Buffer.from("k"), assert.fail);
  };
  assert.deepEqual([100, 5_000].map(isSentOnWith), [false, true]);
});

test("Failover: a member is stale again and again → the limit on a connection's moves holds", () => {
  const { time, failover, serving } = setUp(undefined, true);
  failover.moveWhen(callWith(), () => true);
  for (let check = 0; check < 24; check += 1) {
    serving.isStale = check % 4 !== 0;
    failover.check();
    time.advance(100);
  }
  assert.equal(failover.count, 8);
});
