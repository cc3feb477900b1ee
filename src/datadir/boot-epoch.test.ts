import assert from "node:assert/strict";
import { test } from "node:test";
import { sealed } from "./sealed-file.ts";
import { SimulatedDisk } from "../testing/index.ts";
import { nextBootEpoch, writeBootEpoch } from "./boot-epoch.ts";

async function newDisk(): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk();
  await disk.makeDirectory("/m");
  await disk.syncDirectory("/");
  return disk;
}

test("life: each start → one more, with its own nonce; why it is quarantined stays", async () => {
  const disk = await newDisk();
  const { life: first } = await nextBootEpoch(disk, "/m/epoch", { nonce: 7, wallMs: 0 });
  assert.deepEqual(first, { epoch: 1, nonce: 7, base: 0 });
  await writeBootEpoch(disk, "/m/epoch", { ...first, lost: "it did" });
  const second = await nextBootEpoch(disk, "/m/epoch", { nonce: 8, wallMs: 0 });
  const life = { epoch: 2, nonce: 8, base: 0, lost: "it did" };
  assert.deepEqual(second, { life, isDamaged: false });
});

test("life: a file that is damaged → a life later than all that were counted", async () => {
  const disk = await newDisk();
  for (const text of ["", "{", '{"epoch":-1,"nonce":1,"base":0}', '{"epoch":"x"}', "null"]) {
    for (const bytes of [Buffer.from(text), sealed(text)]) {
      disk.place("/m/epoch", bytes);
      const next = await nextBootEpoch(disk, "/m/epoch", { nonce: 7, wallMs: 1_795_000_000_000 });
      const life = { epoch: 1_795_000_000, nonce: 7, base: 0 };
      assert.deepEqual(next, { life, isDamaged: true });
    }
  }
});

// It was taken for damaged, and got its number from the clock. With restarts in quick succession
// the next such read gave a number below the last one: the member was accused (seed 180001).
test("life: a read that fails once → the file is known all the same", async () => {
  const disk = await newDisk();
  await writeBootEpoch(disk, "/m/epoch", { epoch: 5, nonce: 7, base: 0 });
  disk.failNext("read", "EIO");
  const next = await nextBootEpoch(disk, "/m/epoch", { nonce: 8, wallMs: 1_000 });
  assert.deepEqual(next, { life: { epoch: 6, nonce: 8, base: 0 }, isDamaged: false });
});
