import assert from "node:assert/strict";
import { test } from "node:test";
import {
  CLUSTER,
  host,
  member,
  rows,
  urlsOf,
} from "../../../../test/support/fixtures/fleet-reports.ts";
import { type FleetRecord, readRecord } from "../record.ts";
import type { HostReport } from "../report.ts";
import { planCommand } from "./commands.ts";
import { plan } from "./plan.ts";
import { missingStandbys, recordStandbys } from "./standbys.ts";
import { type FleetView, viewOf } from "./view.ts";

const standby = (name: string, more: Partial<HostReport> = {}) =>
  host(name, { cluster: CLUSTER, ...more });
const recorded = (names: string) =>
  names.split("").map((name) => ({ host: name, name, peerUrls: urlsOf(name) }));

/** Three healthy voters a, b and c. */
function fleet(
  others: HostReport[],
  record: Partial<FleetRecord> = {},
  isSizeLimit = false,
): FleetView {
  const members = rows("abc");
  const placements = members.map(({ id }) => ({ memberId: id, host: id, name: id, zone: "" }));
  const voters = members.map(({ id }) => standby(id, { hasData: true, member: member(id) }));
  return viewOf({
    ...{
      cluster: CLUSTER,
      leader: "a",
      members,
      hosts: [...voters, ...others],
      repairing: [],
      outdated: [],
    },
    ...{ deadAfterMs: 1_000, standbyMs: () => 0, restartWaitedMs: 0, isSizeLimit },
    record: { ...readRecord(undefined, "1"), size: 3, placements, ...record },
    progress: () => ({ isActive: true, isCaughtUp: true, downMs: 0 }),
  });
}

const changeOf = (view: FleetView) => recordStandbys(view, plan(view, 0))?.changes?.standbys;

test("standbys: one appears → it is recorded once, and is missing when it no longer responds", () => {
  assert.equal(changeOf(fleet([])), undefined);
  assert.deepEqual(changeOf(fleet([standby("d")])), recorded("d"));
  assert.equal(changeOf(fleet([standby("d")], { standbys: recorded("d") })), undefined);
  const gone = fleet([], { standbys: recorded("d") });
  assert.deepEqual([changeOf(gone), missingStandbys(gone)], [undefined, recorded("d")]);
});

test("standbys: a missing one is replaced, drained or has a member → it is forgotten", () => {
  assert.deepEqual(changeOf(fleet([standby("f")], { standbys: recorded("de") })), recorded("ef"));
  assert.deepEqual(changeOf(fleet([], { standbys: recorded("c") })), []);
  const drain = { kind: "drain", host: "d", undo: false } as const;
  const { changes } = planCommand(drain, fleet([], { standbys: recorded("d") }));
  assert.deepEqual(changeOf(fleet([], { standbys: recorded("d"), ...changes })), []);
});

test("standbys: one says that it could not run a member → the fleet takes another, or waits", () => {
  const unfit = standby("d", { unfit: "EROFS" });
  assert.match(plan(fleet([unfit, standby("e")], { size: 4 }), 0).text, /^add e as a learner/);
  assert.equal(plan(fleet([unfit], { size: 4 }), 0).state, "blocked");
});

test("plan: fewer hosts than the size → blocked, unless the size is only a limit, as in the chart", () => {
  assert.equal(plan(fleet([], { size: 7 }), 0).state, "blocked");
  assert.deepEqual(plan(fleet([], { size: 7 }, true), 0), {
    state: "converged",
    text: "3 of 3 voters are healthy",
  });
});

test("standbys: a successor arrives while the lost one still counts as present → it takes its place", () => {
  const successor = standby("e", { neighbors: ["a", "b", "c"].flatMap(urlsOf) });
  const record = { standbys: recorded("d") };
  assert.equal(changeOf(fleet([standby("d"), successor], record)), undefined);
  assert.deepEqual(changeOf(fleet([successor], record)), recorded("e"));
  assert.deepEqual(changeOf(fleet([standby("d"), standby("e")], record)), recorded("de"));
});

test("standbys: a dead voter was replaced → it is missed if that took a standby, and not a new host", () => {
  const dead = { ...recorded("d")[0], seat: "vacant" };
  const missed = [{ ...dead, seat: "taken" }];
  assert.deepEqual(changeOf(fleet([], { standbys: [...recorded("c"), dead] })), missed);
  assert.equal(changeOf(fleet([], { standbys: missed })), undefined);
  assert.deepEqual(changeOf(fleet([standby("d")], { standbys: missed })), recorded("d"));
  assert.deepEqual(changeOf(fleet([], { standbys: [dead] })), []);
});

test("drain: a standby has the name of a voter → the refusal says which ID is which", () => {
  const view = fleet([standby("d", { name: "c" })]);
  assert.throws(() => planCommand({ kind: "drain", host: "c", undo: false }, view), {
    message: /: c \(at http:\/\/c:2380, with a voter\), d \(at http:\/\/d:2380, with no member\)$/,
  });
});
