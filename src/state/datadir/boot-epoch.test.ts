import assert from "node:assert/strict";
import { test } from "node:test";
import { sealed } from "./sealed-file.ts";
import { SimulatedDisk } from "#fakes";
import { nextBootEpoch, writeBootEpoch } from "./boot-epoch.ts";

async function newDisk(): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk();
  await disk.makeDirectory("/m");
  await disk.syncDirectory("/");
  return disk;
}

test("nextBootEpoch: increments the member's start counter (epoch), sets a new nonce and keeps the quarantine reason", async () => {
  const disk = await newDisk();
  const { bootEpoch: first } = await nextBootEpoch(disk, "/m/epoch", { nonce: 7, wallMs: 0 });
  assert.deepEqual(first, { epoch: 1, nonce: 7, base: 0 });
  await writeBootEpoch(disk, "/m/epoch", { ...first, lost: "it did" });
  const second = await nextBootEpoch(disk, "/m/epoch", { nonce: 8, wallMs: 0 });
  const bootEpoch = { epoch: 2, nonce: 8, base: 0, lost: "it did" };
  assert.deepEqual(second, { bootEpoch, isDamaged: false });
});

test("nextBootEpoch: takes the start counter (epoch) from the clock if its file is corrupt", async () => {
  const disk = await newDisk();
  for (const text of ["", "{", '{"epoch":-1,"nonce":1,"base":0}', '{"epoch":"x"}', "null"]) {
    for (const bytes of [Buffer.from(text), sealed(text)]) {
      disk.place("/m/epoch", bytes);
      const next = await nextBootEpoch(disk, "/m/epoch", { nonce: 7, wallMs: 1_795_000_000_000 });
      const bootEpoch = { epoch: 1_795_000_000, nonce: 7, base: 0 };
      assert.deepEqual(next, { bootEpoch, isDamaged: true });
    }
  }
});

// Regression (seed 180001): one read error made the start counter fall back to the clock. After
// quick restarts that was lower than the last counter, which looked like a disk rollback.
test("nextBootEpoch: retries a read that fails once", async () => {
  const disk = await newDisk();
  await writeBootEpoch(disk, "/m/epoch", { epoch: 5, nonce: 7, base: 0 });
  disk.failNext("read", "EIO");
  const next = await nextBootEpoch(disk, "/m/epoch", { nonce: 8, wallMs: 1_000 });
  assert.deepEqual(next, { bootEpoch: { epoch: 6, nonce: 8, base: 0 }, isDamaged: false });
});
