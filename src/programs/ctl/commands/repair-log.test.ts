import assert from "node:assert/strict";
import { test } from "node:test";
import { parseRepairEvents } from "#health-report";
import { repairEvents, eventsText } from "./repair-log.ts";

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
