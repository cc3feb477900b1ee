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

test("diskSpaceOf: ext4's reserved blocks → free for root only", () => {
  const ext4 = { type: 0xef53, bavail: 0, bfree: 5_096, blocks: 100_000, frsize: 4_096 };
  const free = (found: typeof ext4, isRoot: boolean) => diskSpaceOf(found, isRoot).freeBytes;
  assert.deepEqual([free(ext4, true), free(ext4, false)], [4_096_000, 0]);
  assert.equal(free({ ...ext4, type: 0x9123683e }, true), 0, "btrfs");
});
