import assert from "node:assert/strict";
import { test } from "node:test";
import { hex16, readUint64Be, readUint64Le, writeUint64Be, writeUint64Le } from "./uint64.ts";

const VALUES = [0n, 1n, 0xffn, 0x1_0000_0000n, 0x0102_0304_0506_0708n, 2n ** 64n - 1n];

test("uint64: reads and writes agree with Buffer's own methods", () => {
  for (const value of VALUES) {
    const expected = Buffer.alloc(20);
    const written = Buffer.alloc(20);
    expected.writeBigUInt64LE(value, 1);
    expected.writeBigUInt64BE(value, 11);
    assert.equal(writeUint64Le(written, value, 1), 9);
    assert.equal(writeUint64Be(written, value, 11), 19);
    assert.deepEqual(written, expected);
    assert.equal(readUint64Le(written, 1), value);
    assert.equal(readUint64Be(written, 11), value);
  }
});

test("uint64: a negative value is written in two's complement", () => {
  const bytes = Buffer.alloc(8);
  writeUint64Be(bytes, -2n, 0);
  assert.equal(bytes.readBigInt64BE(0), -2n);
});

test("hex16: formats lease IDs as sixteen digits, and keeps the sign", () => {
  assert.equal(hex16(0x7bn), "000000000000007b");
  assert.equal(hex16(-1n), "-000000000000001");
});
