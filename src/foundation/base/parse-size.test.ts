import assert from "node:assert/strict";
import { test } from "node:test";
import { parseSize } from "./parse-size.ts";

test("parseSize: decimal and binary units, in any case → bytes", () => {
  const sizes = {
    "4096": 4096,
    "7B": 7,
    "500MB": 5e8,
    "1.5 GiB": 3 * 2 ** 29,
    "2Ki": 2048,
    "1g": 1e9,
  };
  for (const [text, bytes] of Object.entries(sizes)) assert.equal(parseSize(text), bytes, text);
});

test("parseSize: anything else → undefined", () => {
  for (const text of ["", "MB", "-1", "1.5", "1e3", "1,000", "5iB", "1 XB", "99999999TB"]) {
    assert.equal(parseSize(text), undefined, text);
  }
});
