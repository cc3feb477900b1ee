import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedDisk } from "../testing/index.ts";
import { readWatermarks, writeWatermarks } from "./watermarks-file.ts";

const FLOOR = {
  id: 5n,
  ...{ epoch: 3, nonce: 9, base: 0 },
  ...{ term: 4, votedTerm: 4, ackTerm: 4, match: 17, stable: 16 },
};

const LATER = { ...FLOOR, match: 20, stable: 19 };
const PATH = "/m/floors";

async function newDisk(): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk();
  await disk.makeDirectory("/m");
  await disk.syncDirectory("/");
  return disk;
}

test("floors: written and read → the same; not there → none; both slots damaged → it is known that they are", async () => {
  const disk = await newDisk();
  assert.deepEqual(await readWatermarks(disk, PATH), []);
  await writeWatermarks(disk, PATH, [FLOOR]);
  assert.deepEqual(await readWatermarks(disk, PATH), [FLOOR]);
  await writeWatermarks(disk, PATH, [LATER, { ...FLOOR, id: 6n }]);
  assert.deepEqual(await readWatermarks(disk, PATH), [LATER, { ...FLOOR, id: 6n }]);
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

/** A leader with a full disk gave a member that started no answer, and that followed nobody. */
test("floors: the disk is full → they are written all the same", async () => {
  const disk = await newDisk();
  await writeWatermarks(disk, PATH, [FLOOR]);
  disk.capacityBytes = disk.usedBytes();
  await writeWatermarks(disk, PATH, [LATER, { ...FLOOR, id: 6n }]);
  assert.deepEqual(await readWatermarks(disk, PATH), [LATER, { ...FLOOR, id: 6n }]);
});
