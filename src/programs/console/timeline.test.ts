import assert from "node:assert/strict";
import { test } from "node:test";
import type { MemberRow } from "#assessment";
import { parseRepairEvents } from "#verdict";
import { Timeline } from "./timeline.ts";

function observation(
  atMs: number,
  roles: Record<string, MemberRow["role"]>,
  alarms: string[] = [],
) {
  const rows = Object.entries(roles).map(([name, role]) => {
    return { id: role === "unstarted" ? name : `id-${name}`, name, role, term: 2, alarms };
  });
  const leader = rows.find(({ role }) => role === "leader")?.name;
  const members = rows.map(({ name }) => ({ member: { peerUrls: [`http://${name}:2380`] } }));
  return {
    atMs,
    poll: { members },
    assessment: { rows, leader, failureTolerance: leader ? 0 : -1 },
  };
}

test("timeline: membership changes and alarms are found between observations", () => {
  const timeline = new Timeline();
  const before = observation(1, { a: "leader", b: "learner", c: "follower" });
  timeline.observe(before, undefined);
  timeline.observe(observation(2, { a: "leader", b: "follower", d: "learner" }), before);
  timeline.observe(observation(3, { a: "leader" }, ["CORRUPT"]), observation(2, { a: "leader" }));
  assert.deepEqual(
    timeline.events.map(({ text }) => text),
    [
      "a raised the alarm CORRUPT",
      "d was added to the cluster",
      "b was promoted to a voting member",
      "c was removed from the cluster",
      "a is the leader in term 2",
    ],
  );
});

test("timeline: an outage and a member without a name → each has its entries", () => {
  const timeline = new Timeline();
  const lost = observation(1, { a: "no leader", b: "silent" });
  timeline.observe(lost, undefined);
  for (const atMs of [2, 3]) timeline.observeSilence(atMs, "no endpoint responds");
  timeline.observe(observation(4, { a: "leader", b: "silent", f1: "unstarted" }), lost);
  assert.deepEqual(timeline.events.map(({ text }) => text).reverse(), [
    "The cluster lost its quorum",
    "The console lost contact with all members",
    "The console reaches the cluster again",
    "The member at http://f1:2380 (ID f1) was added to the cluster",
    "The cluster has a quorum again",
    "a is the leader in term 2",
  ]);
});

test("timeline: a repair that a member reports twice is listed once", () => {
  const timeline = new Timeline();
  const row = { at: "2025-01-01T00:00:00Z", kind: "scrub", found: "bad page", why: "w", done: "d" };
  for (const page of [{ log: [row] }, { log: [row] }, {}])
    timeline.addRepairs(parseRepairEvents(JSON.stringify(page), "a") ?? []);
  assert.deepEqual(
    timeline.events.map(({ text }) => text),
    ["a, scrub: bad page"],
  );
});
