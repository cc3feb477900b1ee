import assert from "node:assert/strict";
import { test } from "node:test";
import { quorumSize } from "./quorum-size.ts";

test("quorum size: the smallest majority of 1 to 7 voters", () => {
  assert.deepEqual([1, 2, 3, 4, 5, 6, 7].map(quorumSize), [1, 2, 2, 3, 3, 4, 4]);
});
