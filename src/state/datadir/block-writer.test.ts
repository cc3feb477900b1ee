import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Prng } from "#base";
import { BlockWriter } from "./block-writer.ts";

const WHOLE = new Prng(1).bytes(24_000 * 1024);

test("BlockWriter: writes small chunks completely, in blocks of 1 MiB", async () => {
  const file = Buffer.alloc(WHOLE.length);
  const sizes: number[] = [];
  const writer = new BlockWriter(0, async (bytes, offset) => {
    await setImmediate();
    file.set(bytes, offset);
    sizes.push(bytes.length);
  });
  for (let lo = 0; lo < WHOLE.length; lo += 60_000) {
    await writer.write(WHOLE.subarray(lo, lo + 60_000));
  }
  await writer.end();
  assert.ok(file.equals(WHOLE));
  assert.deepEqual(new Set(sizes.slice(0, -1)), new Set([1024 * 1024]));
});

test("BlockWriter: after a failed block, the next write and end reject", async () => {
  const writer = new BlockWriter(0, () => Promise.reject(new Error("full")));
  await writer.write(WHOLE.subarray(0, 1_100_000));
  await setImmediate();
  await assert.rejects(writer.write(WHOLE), /full/);
  await assert.rejects(writer.end(), /full/);
});
