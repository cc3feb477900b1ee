import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedDisk } from "#fakes";
import { openDataDirectory } from "./data-directory.ts";
import { readCurrentAt, writeCurrentAt } from "./replica-file.ts";
import { writeWhole } from "./whole-file.ts";

test("readCurrentAt: returns what was last written, and nothing for a missing or corrupt file", async () => {
  const disk = new SimulatedDisk();
  const paths = await openDataDirectory(disk, "/data");
  assert.equal(await readCurrentAt(disk, paths), undefined);
  await writeCurrentAt(disk, paths, 1_700_000_000_000.5);
  assert.equal(await readCurrentAt(disk, paths), 1_700_000_000_000);
  await writeWhole(disk, paths.replica, Buffer.from('{"currentAtMs":1}'));
  assert.equal(await readCurrentAt(disk, paths), undefined);
});
