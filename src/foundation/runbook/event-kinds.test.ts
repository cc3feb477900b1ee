import assert from "node:assert/strict";
import { test } from "node:test";
import { eventKindName } from "./event-kinds.ts";

test("eventKindName: renames two stored kinds, and keeps the others", () => {
  assert.deepEqual(["room", "time travel", "damage"].map(eventKindName), [
    "space recovered",
    "disk rollback",
    "damage",
  ]);
});
