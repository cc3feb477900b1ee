import assert from "node:assert/strict";
import { test } from "node:test";
import { parseOrigin } from "./peers.ts";

test("origin: one that a later release may add → unknown, so that the peer is not refused", () => {
  const texts = ["empty", "restored", "cloned", "", undefined];
  assert.deepEqual(texts.map(parseOrigin), ["empty", "restored", undefined, undefined, undefined]);
});
