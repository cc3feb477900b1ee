import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedDisk } from "#fakes";
import { readAddress, writeAddress } from "./address-file.ts";
import { pathsOf } from "./layout.ts";
import { writeWhole } from "./whole-file.ts";

test("address file: is read back, and counts as missing if it is corrupt", async () => {
  const [disk, paths] = [new SimulatedDisk(), pathsOf("/data")];
  await disk.makeDirectory(paths.member);
  assert.equal(await readAddress(disk, paths), undefined);
  const address = { peerUrls: ["http://a:2380"], movedAtIndex: 7 };
  await writeAddress(disk, paths, address);
  assert.deepEqual(await readAddress(disk, paths), address);
  await writeWhole(disk, paths.address, Buffer.from("{"));
  assert.equal(await readAddress(disk, paths), undefined);
});
