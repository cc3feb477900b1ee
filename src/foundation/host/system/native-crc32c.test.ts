import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { crc32c, Prng } from "#base";
import { IS_LINUX, loadNativeCrc32c } from "../index.ts";

const skip = !IS_LINUX && "the addon is used on Linux only";

test("native CRC-32C: any seed, alignment and length → the result of JavaScript", {
  skip,
}, async () => {
  const plain = new Prng(1).bytes(120_000);
  const shared = Buffer.from(new SharedArrayBuffer(plain.length)).fill(plain);
  const inputs = await fc.sample(
    fc.record({
      seed: fc.integer({ min: -(2 ** 31), max: 2 ** 32 - 1 }),
      memory: fc.constantFrom(plain, shared),
      offset: fc.nat(64),
      before: fc.oneof(fc.constant(0), fc.nat(64)),
      length: fc.oneof(fc.integer({ min: 500, max: 520 }), fc.nat(2_000), fc.nat(110_000)),
      after: fc.nat(1),
    }),
    { numRuns: 2_000, seed: 1 },
  );
  const results = () =>
    inputs.map(({ seed, memory, offset, before, length, after }) => {
      const bytes = memory.subarray(offset, offset + before + length + after);
      return crc32c(seed, bytes, before, before + length);
    });
  const expected = results();
  assert.equal(loadNativeCrc32c(), undefined);
  assert.deepEqual(results(), expected);
});
