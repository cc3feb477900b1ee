import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { LongKeys } from "./long-keys.ts";

test("LongKeys: blocks are emptied and reused → every key that is left keeps its bytes", () => {
  const random = new Prng(1);
  const keys = new LongKeys();
  const held: { handle: number; key: Buffer }[] = [];
  for (let round = 0; round < 40; round += 1) {
    for (let count = random.below(150); count > 0; count -= 1) {
      const key = Buffer.alloc(random.pick([1_001, 8_000, 60_000, 70_000]), `${round}/${count}`);
      const handle = keys.allocate(key.length);
      key.copy(keys.bytes(handle));
      held.push({ handle, key });
    }
    const from = random.chance(0.3) ? 0 : random.below(held.length + 1);
    for (const { handle } of held.splice(from, random.below(200))) keys.release(handle);
    for (const { handle, key } of held) assert.ok(keys.bytes(handle).equals(key));
  }
  for (const { handle } of held) keys.release(handle);
  assert.equal(keys.usedBytes, 0);
});

test("LongKeys: the last key of a shared block is released → the block is let go", () => {
  const keys = new LongKeys();
  const [first, second] = [keys.allocate(2_000), keys.allocate(2_000)];
  const block = keys.bytes(first).buffer;
  keys.release(first);
  assert.equal(keys.allocate(2_000), first);
  keys.release(first);
  keys.release(second);
  assert.notEqual(keys.bytes(keys.allocate(2_000)).buffer, block);
});
