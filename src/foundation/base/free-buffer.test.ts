import assert from "node:assert/strict";
import { test } from "node:test";
import { freeBuffer } from "./free-buffer.ts";

test("freeBuffer: frees a buffer, and leaves one that cannot be transferred", () => {
  const buffers = [new ArrayBuffer(8), new SharedArrayBuffer(8)];
  for (const buffer of buffers) freeBuffer(buffer);
  assert.deepEqual([buffers[0].byteLength, buffers[1].byteLength], [0, 8]);
});
