import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "#fakes/memory-backend";
import { openStore } from "#mvcc";
import { bumpRevision } from "./bump-revision.ts";

const yieldToLoop = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test("bumpRevision: the store opens at the new revision, with earlier ones compacted (UT-04)", async () => {
  const backend = new MemoryBackend();
  const before = await openStore(backend, { yieldToLoop });
  const tx = before.begin();
  tx.put("k", Buffer.from("v"), 0n);
  tx.end();
  assert.equal(before.currentRevision, 2);
  bumpRevision(backend, 1_000_000_002);
  await backend.commit();
  assert.throws(() => bumpRevision(backend, 1_000), /must only rise/);
  const store = await openStore(backend, { yieldToLoop });
  assert.equal(store.currentRevision, 1_000_000_002);
  assert.equal(store.compactRevision, 1_000_000_002);
  assert.equal(store.changesFrom(3, 10), "compacted");
  assert.ok(store.get("k", 0) !== undefined);
  assert.equal(store.keyCount, 1, "the empty record is not a key");
  const next = store.begin();
  next.put("other", Buffer.from("v"), 0n);
  next.end();
  assert.equal(store.keyCount, 2);
});
