import assert from "node:assert/strict";
import { test } from "node:test";
import { EMPTY_LINEAGE, type Lineage } from "#lineage";
import { forkFindings } from "#recovery";
import { host, member } from "../../../test/support/fixtures/fleet-reports.ts";
import { fleetFindings } from "./findings.ts";
import { blocked } from "./plan/step.ts";

const CONVERGED = { state: "converged", text: "3 of 3 voters are healthy" } as const;

test("fleet findings: a rule blocks the plan → it is named, unless a member only catches up", () => {
  const plan = blocked("no-standby", "2 of 3 voters; start 1 more host");
  const [found, ...more] = fleetFindings({ plan }, [], []);
  assert.deepEqual([found?.state, more], ["fleet-blocked", []]);
  assert.match(found?.problem ?? "", /no-standby.*start 1 more host/);
  assert.deepEqual(fleetFindings({ plan: blocked("catching-up", "") }, [], []), []);
  assert.deepEqual(fleetFindings({ plan: CONVERGED }, [], []), []);
});

test("fleet findings: a restart has stopped → reported until the remaining hosts have restarted", () => {
  const pending = [{ host: "h2", name: "m2", boot: "old" }];
  const restart = { state: "stopped", pending, reason: "m1 did not come back" } as const;
  const [found] = fleetFindings({ plan: CONVERGED, restart }, [{ boot: "old" }], []);
  assert.equal(found?.state, "fleet-restart-stopped");
  assert.match(found.problem, /before m2: m1 did not come back/);
  assert.match(found.action, /^all hosts are ready now/);
  const broken = [{ boot: "old", cannotRestart: true }];
  assert.match(fleetFindings({ plan: CONVERGED, restart }, broken, [])[0].action, /^start, repair/);
  assert.deepEqual(fleetFindings({ plan: CONVERGED, restart }, [{ boot: "new" }], []), []);
  const withSilent = { ...restart, pending: [...pending, { host: "h3", name: "m3", boot: "" }] };
  const at = (boot) => fleetFindings({ plan: CONVERGED, restart: withSilent }, [{ boot }], []);
  assert.match(at("old")[0].problem, /before m2, m3:/);
  assert.deepEqual(at("new"), []);
});

test("fork findings: a removed host has a report from before its last writes → no fork", () => {
  const data = { hasData: true, cluster: { id: "1", incarnation: "1" } };
  const upTo = (index: number): Lineage => ({
    ...EMPTY_LINEAGE,
    spans: [{ name: "1", index, writes: index }],
  });
  const removed = host("b", {
    ...data,
    lineage: upTo(12),
    stored: { memberId: "b", peerUrls: [] },
  });
  const leader = (applied: number, ids: string[] = []) =>
    host("a", {
      ...data,
      lineage: upTo(9),
      member: member("a", { leader: "a", applied, removed: ids }),
    });
  assert.deepEqual(forkFindings([removed, leader(9)]), []);
  assert.equal(forkFindings([removed, leader(12)]).length, 1, "other entries in their place");
  assert.equal(forkFindings([removed, leader(10, ["b"])]).length, 1, "removed without them");
  assert.equal(forkFindings([leader(9), removed]).length, 1, "a leader knows what it has");
});

test("fleet findings: two hosts share an ID → reported", () => {
  const [found] = fleetFindings({ plan: CONVERGED }, [], ["a and b have the same host id"]);
  assert.equal(found?.state, "fleet-host-conflict");
});
