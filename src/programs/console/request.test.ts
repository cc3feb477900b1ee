import assert from "node:assert/strict";
import { test } from "node:test";
import { RequestFields } from "./request.ts";

test("RequestFields.keys: the error tells a wrong list from a wrong key in it", () => {
  const read = (prefixes: unknown) => () =>
    new RequestFields(JSON.stringify({ prefixes })).keys("prefixes", 2);
  assert.deepEqual(read(["\xff"])(), [Buffer.of(0xff)]);
  assert.throws(read("a"), /must be a list of at most 2 keys/);
  assert.throws(read(["a", "b", "c"]), /must be a list of at most 2 keys/);
  assert.throws(read(["\u0100"]), /must be a byte string/);
});
