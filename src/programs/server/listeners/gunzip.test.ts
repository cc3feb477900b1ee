import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { gunzip } from "./gunzip.ts";

test("gunzip: up to the limit → the bytes; beyond → nothing; not gzip → an error", () => {
  const compressed = gzipSync(Buffer.alloc(1000));
  assert.deepEqual(gunzip(compressed, 1000), Buffer.alloc(1000));
  assert.equal(gunzip(compressed, 999), undefined);
  assert.throws(() => gunzip(Buffer.from("plain text"), 1000), /incorrect header check/);
});
