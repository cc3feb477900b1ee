import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedDisk } from "#fakes";
import { writeChunks } from "./write-chunks.ts";

test("writeChunks: a longer file exists → it is replaced by the chunks, in order", async () => {
  const disk = new SimulatedDisk();
  await writeChunks(disk, "/file", [Buffer.from("what was there before")]);
  await writeChunks(disk, "/file", [Buffer.from("one "), Buffer.from("two")]);
  assert.equal(String(await disk.readFile("/file")), "one two");
});
