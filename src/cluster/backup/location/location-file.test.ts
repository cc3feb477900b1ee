import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedDisk } from "#fakes";
import { noteLocation, readNotedLocation } from "./location-file.ts";

test("noteLocation: a relative directory is noted with its full path, and a bucket as given", async () => {
  const disk = new SimulatedDisk();
  await disk.makeDirectory("/d/member");
  assert.equal(await readNotedLocation(disk, "/d"), undefined);
  for (const [location, wanted] of [
    ["b", `${process.cwd()}/b`],
    ["s3://b/p", "s3://b/p"],
  ] as const) {
    await noteLocation(disk, "/d", { location, allowsInstanceMetadata: false });
    assert.equal((await readNotedLocation(disk, "/d"))?.location, wanted);
  }
  disk.flip("/d/member/backup-location", 0, 3);
  await assert.rejects(readNotedLocation(disk, "/d"), /backup-location is corrupt/);
});
