import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { MemoryBackend } from "#fakes/memory-backend";
import { DigestingBackend } from "#integrity";
import { AtomicEntryBackend } from "./atomic-entry-backend.ts";

function halfWritten() {
  const memory = new MemoryBackend();
  const backend = new AtomicEntryBackend(memory);
  const put = (key: string) => backend.put("lease", Buffer.from(key), Buffer.from("v"));
  put("first half");
  backend.holdCommits();
  return { memory, backend, put };
}

test("AtomicEntryBackend: a commit during a half-applied entry waits, then stores the whole entry and its digest", async () => {
  const { memory, backend, put } = halfWritten();
  const committed = backend.commit();
  await setImmediate();
  assert.equal(memory.storedRows("lease"), 0);
  put("second half");
  backend.setApplied({ index: 1, term: 1 });
  backend.releaseCommits();
  put("first half of the next");
  backend.holdCommits();
  await committed;
  assert.deepEqual([memory.storedRows("lease"), memory.durable.index], [2, 1]);
  const { chain } = new DigestingBackend(memory.crash());
  assert.equal(chain.agrees(backend.chain.current), true);
});

test("AtomicEntryBackend: closing during a half-applied entry stores nothing and releases all waiters", async () => {
  const { memory, backend } = halfWritten();
  await Promise.all([backend.commit(), backend.entryEnd, backend.close()]);
  assert.equal(memory.storedRows("lease"), 0);
});
