import assert from "node:assert/strict";
import { test } from "node:test";
import { compareShort } from "./compare-short.ts";

test("compareShort: agrees with Buffer.compare on all pairs of subranges", () => {
  const bytes = Buffer.of(0, 255, 0, 255, 127, 0);
  const ends = [...bytes.keys(), bytes.length];
  const chunks = ends.flatMap((lo) => ends.slice(lo).map((hi) => [lo, hi] as const));
  for (const a of chunks) {
    for (const b of chunks) {
      const wanted = bytes.subarray(...a).compare(bytes.subarray(...b));
      assert.equal(Math.sign(compareShort(bytes, ...a, bytes, ...b)), wanted);
    }
  }
});
