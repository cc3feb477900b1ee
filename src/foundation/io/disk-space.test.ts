import assert from "node:assert/strict";
import { statfsSync } from "node:fs";
import { test } from "node:test";
import { diskSpaceOf } from "./disk-space.ts";

test("diskSpaceOf: a transfer size above the fragment size → counts fragments", () => {
  const found = diskSpaceOf({ bavail: 2, blocks: 10, bsize: 1_048_576, frsize: 4_096 });
  assert.deepEqual(found, { freeBytes: 8_192, totalBytes: 40_960 });
  assert.ok(diskSpaceOf(statfsSync(import.meta.dirname)).totalBytes > 0);
});

test("diskSpaceOf: no size → unlimited, unlike a full disk", () => {
  assert.equal(diskSpaceOf({ bavail: 0, blocks: 0, frsize: 4_096 }).freeBytes, Infinity);
  assert.equal(diskSpaceOf({ bavail: 0, blocks: 10, frsize: 4_096 }).freeBytes, 0);
});
