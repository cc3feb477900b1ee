import assert from "node:assert/strict";
import { test } from "node:test";
import { writeWhole } from "#datadir";
import { SimulatedDisk } from "#fakes";
import { type Line, recordingLogger } from "../../../../test/support/fixtures/backup.ts";
import { FileSizes } from "./file-sizes.ts";

test("FileSizes: half a line is ignored, and the file does not grow with forgotten names", async () => {
  const disk = new SimulatedDisk();
  const parts = { sizesFile: { disk, path: "/sizes" }, logger: recordingLogger([]) };
  await writeWhole(disk, "/sizes", Buffer.from("5 d/kept\n77 d/to"));
  const sizes = new FileSizes(parts);
  for (let at = 1; at <= 50; at += 1) {
    sizes.forget(`d/${at - 1}`);
    sizes.record(`d/${at}`, at);
    await sizes.save();
  }
  const loaded = await new FileSizes(parts).all();
  assert.deepEqual([loaded.get("d/kept"), loaded.get("d/50"), loaded.has("d/to")], [5, 50, false]);
  assert.ok(loaded.size <= 6, `${loaded.size} lines`);
});

test("FileSizes: its file cannot be written → one warning, and the sizes stay in memory", async () => {
  const lines: Line[] = [];
  const sizesFile = { disk: new SimulatedDisk(), path: "/missing/sizes" };
  const sizes = new FileSizes({ sizesFile, logger: recordingLogger(lines) });
  for (const path of ["a", "b"]) {
    sizes.record(path, 1);
    await sizes.save();
  }
  assert.deepEqual([lines.length, (await sizes.all()).size], [1, 2]);
});
