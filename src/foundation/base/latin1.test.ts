import assert from "node:assert/strict";
import { test } from "node:test";
import { endOfPrefix } from "./latin1.ts";

test("endOfPrefix: returns the smallest key above all keys with the prefix", () => {
  assert.equal(endOfPrefix("ab"), "ac");
  assert.equal(endOfPrefix("a\xff"), "b");
  assert.equal(endOfPrefix("a\xfe\xff\xff"), "a\xff");
  assert.equal(endOfPrefix("\xff\xff"), "\0");
});
