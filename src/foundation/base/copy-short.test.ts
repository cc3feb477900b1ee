import assert from "node:assert/strict";
import { test } from "node:test";
import { copyShort } from "./copy-short.ts";

test("copyShort: copies count bytes, or all by default, and leaves the rest of the target alone", () => {
  const source = Buffer.from("abcd");
  const target = Buffer.from("........");
  copyShort(source, target, 1, 2);
  assert.equal(String(target), ".ab.....");
  copyShort(source, target, 3);
  assert.equal(String(target), ".ababcd.");
});
