import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Prng } from "../base/index.ts";
import { ManualTime } from "../testing/index.ts";
import { BlockWriter } from "./block-writer.ts";

const WHOLE = new Prng(1).bytes(24_000 * 1024);

/** KiB of the blocks, once for each run of equal ones, when bytes come faster than they go. */
async function sizesOf(msOfBlock: (number: number) => number): Promise<number[]> {
  const time = new ManualTime();
  const file = Buffer.alloc(WHOLE.length);
  const blocks: number[] = [];
  const writer = new BlockWriter(time, 0, async (bytes, offset) => {
    await setImmediate();
    time.advance(msOfBlock(blocks.length));
    file.set(bytes, offset);
    blocks.push(bytes.length / 1024);
  });
  for (let lo = 0; lo < WHOLE.length; lo += 60_000) {
    await writer.write(WHOLE.subarray(lo, lo + 60_000));
  }
  await writer.end();
  assert.ok(file.equals(WHOLE));
  return blocks.slice(0, -1).filter((size, at) => size !== blocks[at - 1]);
}

test("block writer: a quick disk, which stalls once → small blocks, and the sender waits", async () => {
  // Blocks grew whenever bytes were waiting: the busier the machine, the longer its logs waited.
  assert.deepEqual(await sizesOf((number) => (number === 20 ? 200 : 2)), [256]);
});

test("block writer: a slow disk → larger blocks up to a limit, and small ones when it recovers", async () => {
  const sizes = await sizesOf((number) => (number < 20 ? 30 : 1));
  assert.deepEqual(sizes, [256, 512, 768, 1024, 768, 512, 256]);
});

test("block writer: a block cannot be written → the next one and the end are refused", async () => {
  const writer = new BlockWriter(new ManualTime(), 0, () => Promise.reject(new Error("full")));
  await writer.write(WHOLE.subarray(0, 300_000));
  await setImmediate();
  await assert.rejects(writer.write(WHOLE), /full/);
  await assert.rejects(writer.end(), /full/);
});
