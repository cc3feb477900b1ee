import assert from "node:assert/strict";
import { test } from "node:test";
import { parseOrigin } from "./peers.ts";

test("parseOrigin: an unknown cluster origin parses as undefined, so that a later release is not refused", () => {
  const texts = ["empty", "restored", "cloned", "", undefined];
  assert.deepEqual(texts.map(parseOrigin), ["empty", "restored", undefined, undefined, undefined]);
});
