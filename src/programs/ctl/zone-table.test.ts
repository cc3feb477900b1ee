import assert from "node:assert/strict";
import { test } from "node:test";
import { zoneTolerance } from "#quorum";
import { statusText } from "./fleet/print.ts";
import { zoneTable } from "./zone-table.ts";

test("zoneTable: says for each zone what its loss would leave, and nothing without zones", () => {
  const voters = ["east", "west", "east"].map((zone, at) => {
    return { name: `m${at + 1}`, zone, isAvailable: true };
  });
  assert.deepEqual(zoneTable(zoneTolerance(voters), 3), [
    "ZONE  VOTERS  IF THE ZONE IS LOST",
    "east  m1,m3   the quorum is lost: 1 of 3 voters left",
    "west  m2      the cluster survives: 2 of 3 voters left",
    "",
  ]);
  assert.deepEqual(zoneTable([], 3), []);
});

test("fleet status: warns of a zone that holds the quorum, unless it is the only one", () => {
  const textOf = (...names: string[]): string => {
    const zones = zoneTolerance(names.map((zone) => ({ name: "m", zone, isAvailable: true })));
    const counts = { size: 3, voters: 3, healthyVoters: 3, standbys: 0, failureTolerance: 1 };
    return statusText({
      ...counts,
      hosts: [],
      events: [],
      zones,
      plan: { state: "converged", text: "" },
    });
  };
  assert.match(textOf("east", "west", "east"), /^Warning: .* the loss of zone east\.\nConverged/m);
  assert.doesNotMatch(textOf("east", "west", "north") + textOf("a", "a", "a"), /Warning/);
});

test("fleet status: no quorum → it says so, and nothing about further failures", () => {
  const zones = zoneTolerance(
    ["a", "b", "c"].map((zone) => ({ name: "m", zone, isAvailable: zone === "a" })),
  );
  const counts = { size: 3, voters: 3, healthyVoters: 1, standbys: 0, failureTolerance: 0 };
  const plan = { state: "blocked", rule: "quorum", text: "" } as const;
  const status = { ...counts, hosts: [], events: [], zones, plan };
  assert.match(statusText(status), /No quorum: it takes 2 voters/);
  assert.doesNotMatch(statusText(status), /tolerate|survive|IS LOST/);
  assert.match(statusText({ ...status, leader: "m" }), /tolerate 0 failures/);
});
