import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "#fakes/memory-backend";
import { keyValueValue } from "#wire";
import { READERS_STEPS_MAX } from "./limits.ts";
import { openStore } from "./restore.ts";
import type { RangeCursor, Store } from "./types.ts";

const KEYS = ["a", "b", "c"];
const ALL = { key: "a", rangeEnd: "\0", revision: 0, limit: 0, countOnly: false, keysOnly: false };

function putAll(store: Store, value: string): void {
  for (const key of KEYS) {
    const tx = store.begin();
    tx.put(key, Buffer.from(value), 0n);
    tx.end();
  }
}

/** Opens a cursor, reads one of three keys, then overwrites all keys and compacts. */
async function compacted() {
  const store = await openStore(new MemoryBackend(), { yieldToLoop: () => Promise.resolve() });
  putAll(store, "old");
  const cursor = store.openRange(ALL);
  assert.ok(typeof cursor === "object");
  cursor.next(1, 1_000);
  putAll(store, "new");
  assert.equal(store.compact(store.currentRevision), "ok");
  return { store, cursor };
}

function rest(cursor: RangeCursor): string[] | string {
  const kvs = cursor.next(10, 1_000);
  return kvs === "compacted" ? kvs : kvs.map((kv) => keyValueValue(kv).toString());
}

// Regression: a sliced range at the current revision failed, or was cut off mid-response, when a
// compaction ran meanwhile.
test("StoreCursor: keeps reading a compacted revision, whose records are removed after close", async () => {
  const { store, cursor } = await compacted();
  for (let step = 0; step < READERS_STEPS_MAX; step += 1) store.compactStep(100);
  assert.equal(store.openRange({ ...ALL, revision: 3 }), "compacted", "for new readers it is gone");
  assert.deepEqual(rest(cursor), ["old", "old"]);
  assert.equal(cursor.count(), 3);
  cursor.restart();
  assert.deepEqual(rest(cursor), ["old", "old", "old"]);
  cursor.close();
  while (store.compactStep(100));
  assert.equal(store.backend.scan("key", Buffer.alloc(0), undefined, 100, 10_000).length, 3);
});

test("StoreCursor: reports compacted once compaction has waited READERS_STEPS_MAX steps", async () => {
  const { store, cursor } = await compacted();
  let steps = 0;
  while (store.compactStep(100)) steps += 1;
  assert.ok(steps >= READERS_STEPS_MAX && steps < READERS_STEPS_MAX + 10);
  assert.equal(rest(cursor), "compacted");
  assert.equal(cursor.count(), "compacted");
});
