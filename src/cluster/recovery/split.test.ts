import assert from "node:assert/strict";
import { test } from "node:test";
import { rows, successor, urlsOf } from "../../../test/support/fixtures/fleet-reports.ts";
import { lineageOf } from "../../../test/support/fixtures/lineage.ts";
import { unlistedRivals } from "./split.ts";

const formerUrls = ["a", "b", "c"].flatMap(urlsOf);

function recovered(name: string, members = name) {
  const host = successor(name, lineageOf("a:5"));
  const record = { ...host.member.record, formerUrls };
  const member = { ...host.member, members: rows(members), record };
  return { ...host, cluster: { id: name, incarnation: name }, member };
}

test("unlistedRivals: a recovered host → the former members, unless it is at another address", () => {
  assert.deepEqual(unlistedRivals([recovered("a")], urlsOf("a")), formerUrls);
  assert.deepEqual(unlistedRivals([recovered("a")], urlsOf("d")), []);
});

test("unlistedRivals: a host of another recovery responds → all voters of that side", () => {
  const found = unlistedRivals([recovered("d"), recovered("b", "be")], urlsOf("d"));
  assert.deepEqual(found, ["b", "e"].flatMap(urlsOf));
});
