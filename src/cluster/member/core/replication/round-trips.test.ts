import assert from "node:assert/strict";
import { test } from "node:test";
import { SmallCluster } from "../../../../../test/support/fixtures/raft-small-cluster.ts";
import { LOCAL_ROUND_TRIPS, type RoundTrips, roundTripsOf } from "./round-trips.ts";

/** As member 1 sees them. `times` are those to member 2, 3 and so on; undefined: not connected. */
function seen(times: (number | undefined)[], lead = 1n, learners: bigint[] = []): RoundTrips {
  const ids = [1n, ...times.map((_, at) => BigInt(at + 2))];
  const { tracker } = new SmallCluster(ids, {}, learners).node(1n).raft;
  return roundTripsOf({ id: 1n, lead, tracker }, { roundTripMs: (id) => times[Number(id) - 2] });
}

test("roundTripsOf: a local network, or one that was not measured → no time", () => {
  assert.deepEqual(seen([0.4, 2]), LOCAL_ROUND_TRIPS);
  assert.deepEqual(seen([undefined, undefined]), LOCAL_ROUND_TRIPS);
});

test("roundTripsOf: three sites → the quorum is the nearer follower, unless that one is down", () => {
  assert.deepEqual(seen([150, 40]), {
    quorumMs: 40,
    requestMs: 40,
    farthestMs: 150,
  });
  assert.equal(seen([150, undefined]).quorumMs, 150);
  assert.equal(seen([150, 2]).quorumMs, 0);
});

test("roundTripsOf: a request takes the way to the leader, and a learner is no part of a quorum", () => {
  assert.equal(seen([150, 1], 2n).requestMs, 150);
  assert.equal(seen([150, 40, 1], 1n, [4n]).quorumMs, 40);
  assert.equal(seen([150, 40, 1, 80]).quorumMs, 40);
});
