import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { gunzip } from "./gunzip.ts";

test("gunzip: returns the bytes up to the limit, nothing above it, and an error for invalid gzip", () => {
  const compressed = gzipSync(Buffer.alloc(1000));
  assert.deepEqual(gunzip(compressed, 1000), Buffer.alloc(1000));
  assert.equal(gunzip(compressed, 999), undefined);
  assert.throws(() => gunzip(Buffer.from("plain text"), 1000), /incorrect header check/);
});
