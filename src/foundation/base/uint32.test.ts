import assert from "node:assert/strict";
import { test } from "node:test";
import { readUint32, writeUint32 } from "./uint32.ts";

test("readUint32 and writeUint32: agree with Buffer on the low 32 bits", () => {
  for (const value of [0, 0x0102_0304, 2 ** 31, 2 ** 32 - 1, 2 ** 40 + 5]) {
    const bytes = Buffer.alloc(5);
    writeUint32(bytes, 1, value);
    assert.equal(bytes.readUInt32BE(1), value % 2 ** 32);
    assert.equal(readUint32(bytes, 1), value % 2 ** 32);
  }
});
