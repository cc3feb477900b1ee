import assert from "node:assert/strict";
import { test } from "node:test";
import { RangeBuffers } from "./range-buffers.ts";

test("RangeBuffers: a released buffer is reused empty, and a double release asserts", () => {
  const buffers = new RangeBuffers();
  const buffer = buffers.acquire();
  buffer.byte(1);
  assert.notEqual(buffers.acquire(), buffer);
  buffers.release(buffer);
  assert.throws(() => buffers.release(buffer), /released twice/);
  assert.equal(buffers.acquire(), buffer);
  assert.equal(buffer.length, 0);
});

test("RangeBuffers: an enlarged buffer counts in full toward the memory limit, and is not reused", () => {
  const buffers = new RangeBuffers();
  const buffer = buffers.acquire();
  assert.equal(buffers.isExhausted, false);
  buffer.ensure(16 * 1024 * 1024);
  assert.equal(buffers.isExhausted, true);
  buffers.release(buffer);
  assert.equal(buffers.isExhausted, false);
  assert.notEqual(buffers.acquire(), buffer);
});
