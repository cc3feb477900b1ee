import assert from "node:assert/strict";
import { test } from "node:test";
import type { ReportedMember } from "./cluster-report.ts";
import { timeoutFindings } from "./round-trips.ts";

/** Member 1 is 2 ms from member 2, and `farMs` from member 3. */
function findings(farMs: number, electionTimeoutMs: number, isFarLearner = false) {
  const member = (id: string, msTo: Record<string, number>, isLearner = false): ReportedMember => {
    const links = Object.entries(msTo).map(([to, ms]) => {
      return { id: to, isConnected: true, roundTripSeconds: ms / 1000 };
    });
    const report = { member: { id, links, electionTimeoutMs }, faults: [], findings: [] };
    return { id, name: `m${id}`, peerUrls: [], clientUrls: [], isLearner, report };
  };
  const members = [
    member("1", { 2: 2, 3: farMs }),
    member("2", { 1: 2 }),
    member("3", { 1: farMs - 1 }, isFarLearner),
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
