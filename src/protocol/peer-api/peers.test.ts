import assert from "node:assert/strict";
import { test } from "node:test";
import { parseOrigin } from "./peers.ts";

test("parseOrigin: accepts empty and restored, and returns undefined for a later release's values", () => {
  const texts = ["empty", "restored", "cloned", "", undefined];
  assert.deepEqual(texts.map(parseOrigin), ["empty", "restored", undefined, undefined, undefined]);
});
