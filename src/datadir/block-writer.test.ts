import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Prng } from "../base/index.ts";
import { BlockWriter } from "./block-writer.ts";

const WHOLE = new Prng(1).bytes(1_400 * 1024);

/** KiB of each block, on a disk that takes a turn of the loop for one. */
async function blocksOf(afterChunk: () => Promise<void>): Promise<number[]> {
  const file = Buffer.alloc(WHOLE.length);
  const blocks: number[] = [];
  const writer = new BlockWriter(0, async (bytes, offset) => {
    await setImmediate();
    file.set(bytes, offset);
    blocks.push(bytes.length / 1024);
  });
  for (let lo = 0; lo < WHOLE.length; lo += 60_000) {
    await writer.write(WHOLE.subarray(lo, lo + 60_000));
    await afterChunk();
  }
  await writer.end();
  assert.ok(file.equals(WHOLE));
  return blocks;
}

test("block writer: the disk keeps up → small blocks", async () => {
  assert.deepEqual(await blocksOf(() => setImmediate()), [256, 256, 256, 256, 256, 120]);
});

test("block writer: the disk is slower than what arrives → larger blocks, up to a limit", async () => {
  assert.deepEqual(await blocksOf(() => Promise.resolve()), [256, 1024, 120]);
});
