import assert from "node:assert/strict";
import { test } from "node:test";
import { MetricsPage } from "./metrics-page.ts";
import type { MemberPoll } from "./poll.ts";
import { roundTripsOf, timeoutFindings } from "./round-trips.ts";

function member(id: number, lines: readonly string[], isLearner = false): MemberPoll {
  const metrics = new MetricsPage(lines.join("\n"));
  return { member: { id: BigInt(id), name: `m${id}`, isLearner }, metrics } as MemberPoll;
}

/** Member 1 is 2 ms from member 2, and `farMs` from member 3. */
function findings(farMs: number, electionMs: number, isFarLearner = false) {
  const timeout = `holdfast_election_timeout_seconds ${electionMs / 1000}`;
  const to = (id: number, ms: number) =>
    `holdfast_peer_round_trip_seconds{To="${id}"} ${ms / 1000}`;
  const members = [
    member(1, [timeout, to(2, 2), to(3, farMs)]),
    member(2, [timeout, to(1, 2)]),
    member(3, [timeout, to(1, farMs - 1)], isFarLearner),
  ];
  return timeoutFindings({ members });
}

test("timeoutFindings: an election timeout under ten round trips → one warning with the values to set", () => {
  const [finding, ...more] = findings(150, 1_000);
  assert.deepEqual([finding?.state, finding?.member, more], ["timeouts-too-short", undefined, []]);
  assert.match(finding?.problem ?? "", /of 1000 ms .* 150 ms between m1 and m3$/);
  assert.match(finding?.action ?? "", /--heartbeat-interval=200 --election-timeout=2000/);
  assert.match(findings(9_000, 1_000)[0]?.action ?? "", /=5000 --election-timeout=50000/);
});

test("timeoutFindings: the advised values, a shorter link or a distant learner → no warning", () => {
  assert.deepEqual([findings(170, 2_000), findings(90, 1_000)], [[], []]);
  assert.deepEqual(findings(150, 1_000, true), []);
});

test("roundTripsOf: etcd → the mean of its histogram; a member that has just started → nothing", () => {
  const histogram = (id: number) => [
    `etcd_network_peer_round_trip_time_seconds_sum{To="${id}"} 2`,
    `etcd_network_peer_round_trip_time_seconds_count{To="${id}"} 8`,
  ];
  const started = [...histogram(1), "holdfast_election_timeout_seconds 1"];
  assert.deepEqual(roundTripsOf([member(1, histogram(2)), member(2, started)]), [
    { from: "m1", to: "m2", seconds: 0.25 },
  ]);
});
