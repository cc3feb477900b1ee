import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedDisk } from "#fakes";
import { ReplacedFile } from "./replaced-file.ts";

const CLUSTER = { id: "c1", incarnation: "a" };

async function replacedMember() {
  const disk = new SimulatedDisk();
  for (const path of ["/data", "/data/member"]) await disk.makeDirectory(path);
  const open = (isForced = false) =>
    ReplacedFile.open(disk, { dataDirectory: "/data", flags: { "force-new-cluster": isForced } });
  const file = await open();
  file.by = CLUSTER;
  return { disk, file, open };
}

test("ReplacedFile: a write fails → the next save repeats it", async () => {
  const { disk, file, open } = await replacedMember();
  disk.failNext("rename", "ENOSPC");
  await assert.rejects(file.save());
  await file.save();
  assert.deepEqual((await open()).by, CLUSTER);
});

test("ReplacedFile: --force-new-cluster → the record stays until the started member saves", async () => {
  const { file, open } = await replacedMember();
  await file.save();
  const forced = await open(true);
  assert.deepEqual([forced.by, (await open()).by], [undefined, CLUSTER]);
  await forced.save();
  assert.equal((await open()).by, undefined);
});

test("ReplacedFile: the disk fails to read it → the error is named, and nobody is told to remove the file", async () => {
  const { disk, file, open } = await replacedMember();
  await file.save();
  disk.readFile = () => Promise.reject(Object.assign(new Error("EIO: i/o error"), { code: "EIO" }));
  await assert.rejects(open(), /cannot be read \(EIO: i\/o error\); check the disk$/);
});
