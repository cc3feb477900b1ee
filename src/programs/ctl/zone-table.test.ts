import assert from "node:assert/strict";
import { test } from "node:test";
import { zoneTolerance } from "#base";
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
