import assert from "node:assert/strict";
import { test } from "node:test";
import { eventKindName, formerMetricName } from "./former-names.ts";

test("eventKindName: gives two stored event kinds their display names, and leaves others unchanged", () => {
  assert.deepEqual(["room", "time travel", "damage"].map(eventKindName), [
    "space recovered",
    "disk rollback",
    "damage",
  ]);
});

test("formerMetricName: gives the backup metrics the names that 0.2.0 exported", () => {
  assert.equal(formerMetricName("holdfast_backup_snapshots_total"), "holdfast_backup_images_total");
  assert.equal(formerMetricName("holdfast_backup_segments_total"), "holdfast_backup_pieces_total");
});
