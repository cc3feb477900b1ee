import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedDisk } from "#fakes";
import { readWatermarks, writeWatermarks } from "./watermarks-file.ts";

const WATERMARK = {
  id: 5n,
  ...{ epoch: 3, nonce: 9, base: 0 },
  ...{ term: 4, votedTerm: 4, ackTerm: 4, match: 17, stable: 16 },
};

const LATER = { ...WATERMARK, match: 20, stable: 19 };
const PATH = "/m/floors";

async function newDisk(): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk();
  await disk.makeDirectory("/m");
  await disk.syncDirectory("/");
  return disk;
}

test("readWatermarks: survives corruption of one of the file's two copies, and tells two corrupt copies from a missing file", async () => {
  const disk = await newDisk();
  assert.deepEqual(await readWatermarks(disk, PATH), []);
  await writeWatermarks(disk, PATH, [WATERMARK]);
  assert.deepEqual(await readWatermarks(disk, PATH), [WATERMARK]);
  await writeWatermarks(disk, PATH, [LATER, { ...WATERMARK, id: 6n }]);
  assert.deepEqual(await readWatermarks(disk, PATH), [LATER, { ...WATERMARK, id: 6n }]);
  await writeWatermarks(disk, PATH, [LATER]);
  const half = (await disk.readFile(PATH)).length / 2;
  for (let offset = 0; offset < 100; offset += 1) {
    disk.flip(PATH, offset, 3);
    assert.deepEqual(await readWatermarks(disk, PATH), [LATER], `byte ${offset} of the first`);
    if (offset < 70) {
      disk.flip(PATH, half + offset, 3);
      assert.equal(await readWatermarks(disk, PATH), undefined, `byte ${offset} of both`);
      disk.flip(PATH, half + offset, 3);
    }
    disk.flip(PATH, offset, 3);
  }
});

/**
 * Regression: a leader with a full disk did not answer a starting member, which never followed it.
 */
test("writeWatermarks: succeeds on a full disk", async () => {
  const disk = await newDisk();
  await writeWatermarks(disk, PATH, [WATERMARK]);
  disk.capacityBytes = disk.usedBytes();
  await writeWatermarks(disk, PATH, [LATER, { ...WATERMARK, id: 6n }]);
  assert.deepEqual(await readWatermarks(disk, PATH), [LATER, { ...WATERMARK, id: 6n }]);
});
