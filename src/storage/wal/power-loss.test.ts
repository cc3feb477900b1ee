/** Power losses after a rotation and during a repair. wal.prop.test.ts has random ones. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedDisk } from "#fakes";
import type { OpenFile } from "#io";
import { loseUnsynced, powerLosses } from "../../../test/support/fixtures/power-loss.ts";
import {
  clock,
  entries,
  newLog,
  readAll,
  reopen,
  state,
  written,
} from "../../../test/support/fixtures/wal.ts";
import { brokenPath } from "./open.ts";

const OPTIONS = { clock, segmentBytes: 8192, preallocateBytes: 0 };

class DirectDisk extends SimulatedDisk {
  override async open(path: string, mode: "read" | "write" | "create"): Promise<OpenFile> {
    const file = await super.open(path, mode);
    file.writeUncached = file.writeDurable.bind(file);
    return file;
  }
}

test("Wal.append: a power loss after each rotation, with or without O_DIRECT → no entry is lost", async () => {
  for (const disk of [new SimulatedDisk(), new DirectDisk()]) {
    let { wal } = await newLog(OPTIONS, disk);
    for (let lo = 1; lo < 10; lo += 3) {
      await wal.cut();
      await wal.append(entries(lo, lo + 3), state(lo));
      loseUnsynced(disk);
      assert.deepEqual((await readAll(disk)).entries, entries(1, lo + 3));
      ({ wal } = await reopen(disk, OPTIONS));
    }
    await wal.close();
  }
});

test("resumeWal: a power loss while a torn tail is cut → the segment or its .broken copy has the tail", async () => {
  const { disk, wal } = await newLog(OPTIONS);
  await wal.append(entries(1, 9), state(5));
  await wal.close();
  const { path, bytes } = await written(disk);
  const torn = Buffer.concat([bytes.subarray(0, bytes.length - 30)], OPTIONS.segmentBytes);
  disk.place(path, torn);
  const image = disk.image();
  const prepare = async (): Promise<SimulatedDisk> => {
    disk.putBack(image);
    return disk;
  };
  for await (const left of powerLosses(prepare, (session) => reopen(session, OPTIONS))) {
    if ((await left.readFile(path)).equals(torn)) continue;
    assert.ok((await left.readFile(brokenPath(path))).equals(torn));
  }
});
