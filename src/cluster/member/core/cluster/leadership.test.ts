import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import { Leadership } from "./leadership.ts";

const ELECTION_MS = 1_000;

/** Member 1 of voters 1, 2 and 3. `connected` holds the time at which each peer connected. */
function setUp() {
  const connected = new Map<bigint, number>();
  const leadership = new Leadership({
    id: 1n,
    electionTimeoutMs: ELECTION_MS,
    connectedSinceMs: (id) => connected.get(id),
    voters: () => [1n, 2n, 3n],
  });
  return { connected, leadership };
}

test("Leadership: listeners are told of every leader change and loss, until they unsubscribe (FR-21)", () => {
  const { leadership } = setUp();
  const heard: bigint[] = [];
  const end = leadership.onChange((leader) => heard.push(leader));
  for (const leader of [2n, 2n, 0n, 3n]) leadership.update(leader, 0);
  assert.deepEqual(heard, [2n, 0n, 3n]);
  end();
  leadership.update(1n, 0);
  assert.deepEqual(heard, [2n, 0n, 3n]);
  assert.equal(leadership.changes, 3, "leaders that were seen; none is not one");
});

test("Leadership: isHandedOver is set if the previous leader was still connected when the leader changed", () => {
  const { leadership, connected } = setUp();
  connected.set(2n, 0);
  leadership.update(2n, 0);
  assert.equal(leadership.isHandedOver, false, "there was none before");
  for (const leader of [0n, 3n]) leadership.update(leader, 0);
  connected.delete(2n);
  assert.equal(leadership.isHandedOver, true, "also when it ended since");
  for (const leader of [0n, 2n]) leadership.update(leader, 0);
  assert.equal(leadership.isHandedOver, false);
});

test("Leadership: only a request made during a leader failure gets TimeoutDueToLeaderFail (FR-08)", () => {
  const { leadership, connected } = setUp();
  connected.set(2n, 0);
  leadership.update(2n, 10_000);
  const lostMs = 10_000 - 2 * ELECTION_MS;
  assert.equal(leadership.timeoutError(lostMs), errors.Timeout);
  assert.equal(leadership.timeoutError(lostMs + 1), errors.TimeoutDueToLeaderFail);
  assert.equal(leadership.timeoutError(9_999), errors.TimeoutDueToLeaderFail);
  assert.equal(leadership.timeoutError(10_000), errors.Timeout);
});

test("Leadership: a request gets a plain Timeout if no leader is known (FR-08)", () => {
  const { leadership } = setUp();
  assert.equal(leadership.timeoutError(20_000), errors.Timeout);
});

test("Leadership: a follower reports a lost connection unless connected to the leader since the request (FR-08)", () => {
  const { leadership, connected } = setUp();
  leadership.update(2n, 0);
  assert.equal(leadership.timeoutError(5_000), errors.TimeoutDueToConnectionLost);
  connected.set(2n, 5_001);
  assert.equal(leadership.timeoutError(5_000), errors.TimeoutDueToConnectionLost);
  connected.set(2n, 5_000);
  assert.equal(leadership.timeoutError(5_000), errors.Timeout);
});

test("Leadership: a leader reports a lost connection unless connected to a quorum since the request (FR-08)", () => {
  const { leadership, connected } = setUp();
  leadership.update(1n, 0);
  assert.equal(leadership.timeoutError(5_000), errors.TimeoutDueToConnectionLost);
  connected.set(3n, 5_001);
  assert.equal(leadership.timeoutError(5_000), errors.TimeoutDueToConnectionLost);
  connected.set(3n, 4_000);
  assert.equal(leadership.timeoutError(5_000), errors.Timeout, "itself and one of two");
});
