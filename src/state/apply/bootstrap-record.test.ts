import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "#fakes/memory-backend";
import { BootstrapRecord } from "./bootstrap-record.ts";

test("BootstrapRecord: whether the cluster began empty or restored is fixed at the first election, despite later writes", () => {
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

test("BootstrapRecord: it is unknown whether a cluster started by an earlier release began empty or restored", () => {
  const backend = new MemoryBackend();
  backend.setApplied({ index: 90, term: 4 });
  const record = new BootstrapRecord(backend, () => true);
  record.enterTerm(5);
  assert.equal(record.origin, undefined);
});
