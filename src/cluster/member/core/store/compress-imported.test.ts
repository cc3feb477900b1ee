import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "#fakes/memory-backend";
import { fakeLogger } from "#fakes";
import { type Backend, PARTLY_COMPRESSED_KEY } from "#backend";
import { compressImported } from "./compress-imported.ts";

const IMPORTED_AT = { index: 3, term: 1 };

/** Returns what happens to a store that was just imported, changed by `given`. */
async function outcomeOf(given: Partial<Backend>, isPartlyCompressed = true): Promise<string[]> {
  const calls: string[] = [];
  const backend = Object.assign(new MemoryBackend(), {
    compression: "active",
    applied: IMPORTED_AT,
    get: (_table: string, key: Buffer) => {
      if (!key.equals(PARTLY_COMPRESSED_KEY)) return Buffer.from(JSON.stringify(IMPORTED_AT));
      return isPartlyCompressed ? Buffer.of(1) : undefined;
    },
    sizeBytes: () => ({ total: 1, inUse: 1 }),
    defragment: () => Promise.resolve(void calls.push("defragment")),
    ...given,
  });
  const logger = fakeLogger({ warn: () => void calls.push("warn") });
  await compressImported(backend, logger);
  return calls;
}

test("compressImported: rewrites only a new import that is not compressed and should be", async () => {
  assert.deepEqual(await outcomeOf({}), ["defragment"]);
  assert.deepEqual(await outcomeOf({}, false), []);
  assert.deepEqual(await outcomeOf({ compression: "inactive" }), []);
  assert.deepEqual(await outcomeOf({ applied: { index: 4, term: 2 } }), []);
});

test("compressImported: the copy fails → a warning, unless the store itself has failed", async () => {
  const failure = new Error("no space");
  const defragment = () => Promise.reject(failure);
  assert.deepEqual(await outcomeOf({ defragment }), ["warn"]);
  await assert.rejects(outcomeOf({ defragment, failure }), failure);
});
