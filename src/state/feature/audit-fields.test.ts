import assert from "node:assert/strict";
import { test } from "node:test";
import { clip, keyField, rangeFields } from "./audit-fields.ts";

test("keyField: printable UTF-8 stays text, and any other key becomes base64", () => {
  assert.deepEqual(keyField("key", "/a"), { key: "/a" });
  assert.deepEqual(keyField("key", "\xc3\xa9"), { key: "\u00e9" });
  assert.deepEqual(keyField("key", "a\n"), { keyBase64: "YQo=" });
  assert.deepEqual(keyField("key", "\xff"), { keyBase64: "/w==" });
});

test("rangeFields and clip: what is over the limit is cut, and says so", () => {
  assert.deepEqual(rangeFields("abc", "\0", 2), { key: "ab", rangeEnd: "\0", truncated: true });
  assert.equal(clip("x".repeat(257)), `${"x".repeat(256)}...`);
});
