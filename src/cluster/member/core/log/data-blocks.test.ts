import assert from "node:assert/strict";
import { test } from "node:test";
import { DataBlocks } from "./data-blocks.ts";

test("DataBlocks: a steady flow of copies → each stays intact, and the memory is reused", () => {
  const blocks = new DataBlocks();
  const held: { data: Buffer; copy: Buffer }[] = [];
  const memory = new Set<ArrayBufferLike>();
  for (let at = 0; at < 500; at += 1) {
    const data = Buffer.alloc(1 + ((at * 7_919) % 200_000), at);
    const copy = blocks.copy(data) as Buffer;
    memory.add(copy.buffer);
    if (held.push({ data, copy }) <= 20) continue;
    const oldest = held.shift() as (typeof held)[number];
    assert.ok(oldest.copy.equals(oldest.data));
    blocks.releaseOldest();
  }
  assert.ok(memory.size <= 6, `${memory.size} blocks`);
  for (let left = held.length; left > 0; left -= 1) blocks.releaseOldest();
  assert.ok(blocks.isEmpty);
});

test("DataBlocks: data above 256 KiB → not copied", () => {
  const blocks = new DataBlocks();
  assert.equal(blocks.copy(Buffer.alloc(256 * 1024 + 1)), undefined);
  assert.ok(blocks.isEmpty);
});
