import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { parseRepairEvents } from "#verdict";
import { eventsText, repairEvents } from "./repair-log.ts";

const row = {
  at: "2026-11-21T17:00:00.000Z",
  kind: "difference",
  found: "m2 differs\u001b[2J at index 7",
  why: "two of three agree",
  done: "it was told",
};

test("eventsText: escapes terminal control characters in a member's events", () => {
  const rows = parseRepairEvents(JSON.stringify({ memberId: "a", log: [row] }), "m1") ?? [];
  assert.deepEqual(rows, [{ member: "m1", ...row }]);
  assert.equal(
    eventsText(rows),
    "2026-11-21T17:00:00.000Z  m1  difference: m2 differs\\x1b[2J at index 7\n" +
      "    why:  two of three agree\n    done: it was told\n",
  );
  assert.equal(eventsText([]), "no integrity or repair events\n");
});

test("parseRepairEvents: returns undefined for an invalid page, and tolerates missing fields", () => {
  for (const page of ["404 page not found", "null", "{}", '{"log":3}']) {
    assert.equal(parseRepairEvents(page, "m1"), undefined);
  }
  assert.equal(parseRepairEvents('{"log":[null,{"kind":7}]}', "m1")?.length, 2);
  assert.match(repairEvents.description ?? "", /merged by time/);
});

test("repair log: prints the events that a member's page lists", async (t) => {
  const page = JSON.stringify({ log: [row] });
  const server = createServer((_request, response) => response.end(page)).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const endpoints = [`http://127.0.0.1:${(server.address() as AddressInfo).port}`];
  const members = [{ id: 1n, name: "m1", clientUrls: endpoints }];
  const cluster = { memberList: async () => ({ members }) };
  const flags = { text: () => "", on: () => true, isGiven: () => false };
  const kinds: string[] = [];
  const context = {
    requireFormat: () => "json",
    flags,
    client: async () => ({ endpoints, cluster, credentialHeaders: () => ({}) }),
    out: (text: string) => kinds.push(JSON.parse(text)[0].kind),
  };
  await repairEvents.run(context as never, [], flags as never);
  assert.deepEqual(kinds, ["difference"]);
});
