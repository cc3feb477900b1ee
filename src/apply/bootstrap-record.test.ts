import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "../backend/index.ts";
import { BootstrapRecord } from "./bootstrap-record.ts";

test("bootstrap record: the origin is what the first leader found, whatever is written later", () => {
  for (const [isRestored, origin] of [
    [true, "restored"],
    [false, "empty"],
  ] as const) {
    const backend = new MemoryBackend();
    let holdsData: boolean = isRestored;
    const record = new BootstrapRecord(backend, () => holdsData);
    const seen = [record.origin];
    for (const [at, term] of [1, 2, 3].entries()) {
      record.enterTerm(term);
      backend.setApplied({ index: at + 1, term });
      holdsData ||= term > 1;
      seen.push(record.origin);
    }
    assert.deepEqual(seen, [undefined, origin, origin, origin]);
    assert.equal(new BootstrapRecord(backend, () => true).origin, origin);
  }
});

test("bootstrap record: a cluster that an earlier release began → no origin is made up", () => {
  const backend = new MemoryBackend();
  backend.setApplied({ index: 90, term: 4 });
  const record = new BootstrapRecord(backend, () => true);
  record.enterTerm(5);
  assert.equal(record.origin, undefined);
});

test("bootstrap record: tokens → the 16 last published are kept, and malformed ones are not", () => {
  const backend = new MemoryBackend();
  const record = new BootstrapRecord(backend, () => false);
  const ids = Array.from({ length: 16 }, (_, at) => at.toString(16));
  for (const id of [...ids, "0", "ff", "a,b", ""]) record.addToken(id);
  assert.deepEqual(new BootstrapRecord(backend, () => false).tokenIds, [
    ...ids.slice(2),
    "0",
    "ff",
  ]);
});
