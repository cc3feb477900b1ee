import assert from "node:assert/strict";
import { test } from "node:test";
import { parseJsonObject, stringsOf } from "./json.ts";

test("parseJsonObject: invalid JSON, null or a scalar → undefined", () => {
  assert.deepEqual(parseJsonObject('{"a":null}'), { a: null });
  for (const text of ["", "{", "null", "1", '"a"']) assert.equal(parseJsonObject(text), undefined);
});

test("stringsOf: skips other items, and is empty for anything but an array", () => {
  assert.deepEqual(stringsOf(["a", 1, null, "b"]), ["a", "b"]);
  assert.deepEqual(stringsOf("a"), []);
});
