/** Checkpoint blocks have a checksum, but the decoder must still handle arbitrary input. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ByteWriter, MalformedError, Prng } from "#base";
import { IndexDecoder, IndexEncoder } from "./index-codec.ts";
import { KeyIndex } from "./key-index.ts";

const RUNS = Number(process.env["FUZZ_RUNS"] ?? 2_000);

function encoded(prng: Prng, slice: number): Buffer[] {
  const index = new KeyIndex();
  for (let main = 2; main < 60; main += 1) {
    const key = `key ${prng.below(12)}`;
    if (prng.chance(0.3)) index.tombstone(key, main, prng.below(3));
    else index.put(key, main, prng.below(3), BigInt(prng.below(2)) << 62n);
  }
  const encoder = new IndexEncoder(index);
  const writer = new ByteWriter();
  const blocks: Buffer[] = [];
  for (let hasMore = true; hasMore;) {
    hasMore = encoder.write(writer, slice);
    blocks.push(writer.take());
  }
  return blocks;
}

function decode(blocks: readonly Buffer[]): KeyIndex {
  const index = new KeyIndex();
  const decoder = new IndexDecoder(index);
  for (const block of blocks) decoder.read(block);
  decoder.finish();
  return index;
}

test("index codec: the number of revisions encoded per call changes neither the bytes nor the decoded index", () => {
  for (let slice = 1; slice < 30; slice += 1) {
    const whole = Buffer.concat(encoded(new Prng(3), 1000));
    const blocks = encoded(new Prng(3), slice);
    assert.deepEqual(Buffer.concat(blocks), whole);
    const again = new ByteWriter();
    const index = decode(blocks);
    new IndexEncoder(index).write(again, 1000);
    assert.deepEqual(again.take(), whole);
    index.verify();
  }
});

test("IndexDecoder: a corrupt block either decodes or throws MalformedError", () => {
  const prng = new Prng(77);
  for (let run = 0; run < RUNS; run += 1) {
    const block = Buffer.concat(encoded(new Prng(run % 7), 1000));
    const flips = 1 + prng.below(4);
    for (let flip = 0; flip < flips; flip += 1) block[prng.below(block.length)] = prng.below(256);
    const cut = prng.chance(0.3) ? block.subarray(0, prng.below(block.length)) : block;
    try {
      decode([cut]);
    } catch (error) {
      assert.ok(error instanceof MalformedError, String(error));
    }
  }
});

function blockOf(keys: readonly string[]): Buffer {
  const index = new KeyIndex();
  for (const key of keys) index.put(key, 2, 0, 0n);
  const writer = new ByteWriter(16);
  new IndexEncoder(index).write(writer, 1000);
  return writer.take();
}

test("index codec: keys of any length round-trip, including those too long to be stored inline", () => {
  const keys = [0, 1, 8, 127, 128, 1000, 1001, 1023, 70_000].map((count) => "\xff".repeat(count));
  const found: string[] = [];
  const index = decode([blockOf(keys)]);
  index.walk("", undefined, 2, (slot) => found.push(index.slots.key(slot)) > 0);
  assert.deepEqual(found, keys);
});

test("IndexDecoder: rejects keys that are out of order across blocks", () => {
  for (const key of ["a", "b", "bb"]) {
    assert.throws(() => decode([blockOf(["bb"]), blockOf([key])]), /keys are out of order/);
  }
});
