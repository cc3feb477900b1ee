import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "./prng.ts";
import { xxh32 } from "./xxh32.ts";

test("xxh32: matches the reference test vectors, with and without a seed", () => {
  const PRIME = 2_654_435_761;
  // The test input of xxHash's own sanity check.
  const bytes = Buffer.alloc(101);
  let generator = BigInt(PRIME);
  for (let at = 0; at < bytes.length; at += 1) {
    bytes[at] = Number(generator >> 56n);
    generator = (generator * 11_400_714_785_074_694_797n) & 0xffff_ffff_ffff_ffffn;
  }
  const of = (count: number, seed: number) => xxh32(seed, bytes, 0, count);
  assert.equal(of(0, 0), 0x02cc5d05);
  assert.equal(of(0, PRIME), 0x36b78ae7);
  assert.equal(of(1, 0), 0xcf65b03e);
  assert.equal(of(1, PRIME), 0xb4545aa4);
  assert.equal(of(14, 0), 0x1208e7e2);
  assert.equal(of(14, PRIME), 0x6af1d1fe);
});

test("xxh32: a subrange at any offset hashes like a copy of it", () => {
  const all = new Prng(1).bytes(80);
  for (let lo = 0; lo < 8; lo += 1) {
    for (let hi = lo; hi <= all.length; hi += 1) {
      const part = Buffer.from(all.subarray(lo, hi));
      assert.equal(xxh32(7, all, lo, hi), xxh32(7, part));
      assert.equal(xxh32(7, all.subarray(lo, hi)), xxh32(7, part));
    }
  }
});

test("xxh32: any change within one aligned four-byte word changes the hash", () => {
  const prng = new Prng(2);
  const bytes = prng.bytes(70);
  const whole = xxh32(0, bytes);
  for (let round = 0; round < 20_000; round += 1) {
    const changed = Buffer.from(bytes);
    const at = prng.below(17) * 4;
    const by = prng.uint32();
    changed.writeUInt32LE((changed.readUInt32LE(at) ^ by) >>> 0, at);
    assert.equal(xxh32(0, changed) === whole, by === 0);
  }
});
