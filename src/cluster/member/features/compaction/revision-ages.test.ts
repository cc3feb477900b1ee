import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "../../../../../test/support/fakes/memory-backend.ts";
import { RevisionAges } from "./revision-ages.ts";

test("RevisionAges: a restart → ages are kept, and the time in between does not count", () => {
  const rows = new MemoryBackend();
  const ages = new RevisionAges(3_200, rows, 0);
  for (let ms = 0; ms <= 10_000; ms += 10) ages.note(ms, rows, ms);
  assert.equal(ages.expiredRevision(10_000), 6_800);
  const restarted = new RevisionAges(3_200, rows, 999_000);
  assert.equal(restarted.expiredRevision(999_000), 6_800);
  assert.equal(restarted.expiredRevision(1_002_200), 10_000);
  assert.equal(new RevisionAges(60_000, rows, 0).expiredRevision(0), 0, "a longer period");
});
