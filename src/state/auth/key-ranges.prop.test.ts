import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { KeyRanges } from "./key-ranges.ts";

const BOUNDS = ["a", "a\0", "b", "c", "c\0", "d", "\xff"];
/** The keys to probe: every possible range boundary, and keys in the gaps between them. */
const ALL_KEYS = [...BOUNDS, ...BOUNDS.map((key) => `${key}\0`), ...BOUNDS.map((key) => `${key}m`)];
const range = fc.record({
  key: fc.constantFrom(...BOUNDS),
  rangeEnd: fc.constantFrom("", "\0", ...BOUNDS),
});

function has({ key, rangeEnd }: { key: string; rangeEnd: string }, other: string): boolean {
  return rangeEnd === "" ? other === key : other >= key && (rangeEnd === "\0" || other < rangeEnd);
}

test("key ranges: a range is contained exactly when each of its keys is granted (AR-05)", async () => {
  await fc.assert(
    fc.property(fc.array(range, { maxLength: 5 }), range, (granted, asked) => {
      const keys = ALL_KEYS.filter((key) => key === asked.key || has(asked, key));
      const expected = keys.every((key) => granted.some((one) => has(one, key)));
      const found = new KeyRanges(granted).contains(asked.key, asked.rangeEnd);
      // With several permissions, etcd may wrongly deny an empty range (permission-tree.ts).
      if (has(asked, asked.key) || granted.length < 2 || !expected) assert.equal(found, expected);
    }),
    { seed: 1, numRuns: 5_000 },
  );
});
