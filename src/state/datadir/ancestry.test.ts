import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "#fakes/memory-backend";
import { readAncestors, writeAncestors } from "./ancestry.ts";

test("ancestry: the nearest eight are kept, and only for the cluster that they were written for", () => {
  const backend = new MemoryBackend();
  assert.equal(readAncestors(backend, 7n), undefined);
  writeAncestors(backend, 7n, [undefined, "", "a", "a", "../b", ..."123456789".split("")]);
  assert.equal(readAncestors(backend, 7n)?.join(""), "a1234567");
  assert.equal(readAncestors(backend, 8n), undefined);
});
