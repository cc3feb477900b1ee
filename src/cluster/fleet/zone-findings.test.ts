import assert from "node:assert/strict";
import { test } from "node:test";
import { findingText } from "#runbook";
import { zoneFindings } from "./zone-findings.ts";

function found(stored: string[] | undefined, voterZones: string[] | undefined, zone = "east") {
  const cluster = { id: "c", generation: 0 };
  const hosts = [{ cluster, name: "h1", zone, voterZones }];
  return zoneFindings({ cluster, voterZones: stored }, hosts).map(findingText).join();
}

test("zoneFindings: the same zones, none stored, or a release without the flag → nothing", () => {
  assert.equal(found(["a", "b"], ["b", "a"]) + found([], [], ""), "");
  assert.equal(found(undefined, ["east"]) + found(["west"], undefined), "");
});

test("zoneFindings: a flag from before a switchover, or no zone → the host and the flag to set", () => {
  assert.match(found(["west"], ["east"]), /^--voter-zones of h1 .* with --voter-zones=west$/);
  assert.match(found([], ["east"]), /without --voter-zones$/);
  assert.match(found(["west"], [], ""), /no zone is known for h1.* runs a replica.* with --zone/);
});
