import assert from "node:assert/strict";
import { test } from "node:test";
import { eventKindName } from "./event-kinds.ts";

test("eventKindName: gives two stored event kinds their display names, and leaves others unchanged", () => {
  assert.deepEqual(["room", "time travel", "damage"].map(eventKindName), [
    "space recovered",
    "disk rollback",
    "damage",
  ]);
});
