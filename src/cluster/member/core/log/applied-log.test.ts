import assert from "node:assert/strict";
import { test } from "node:test";
import type { Entry } from "#wire";
import { AppliedLog, type AppliedStorage, type LogFiles } from "./applied-log.ts";

function entry(index: number): Entry {
  return { type: 0, term: 3, index, data: Buffer.from(`entry ${index}`) };
}

/** Entries 11 to 40, of which those from 31 on are in memory and those up to 35 applied. */
function setUp(files: Partial<LogFiles> = {}) {
  const storage = {
    first: 11,
    applied: 35,
    cachedFrom: 31,
    firstIndex: () => storage.first,
    retainedTerm: (index: number) => (index < 4 || index > 40 ? undefined : index < 8 ? 2 : 3),
    entries: (lo: number, hi: number) => range(lo, hi),
  };
  const log = new AppliedLog(storage as AppliedStorage, {
    read: (lo, hi) => Promise.resolve(range(lo, Math.min(hi, lo + 5))),
    ...files,
  });
  return { storage, log };
}

function range(lo: number, hi: number): Entry[] {
  return Array.from({ length: hi - lo }, (_, at) => entry(lo + at));
}

test("AppliedLog: reads recent entries from memory and older ones from the WAL", async () => {
  const { log } = setUp({ read: (lo) => Promise.resolve([{ ...entry(lo), term: 99 }]) });
  assert.deepEqual(await log.read(31, 36, 1e6), range(31, 36));
  assert.deepEqual(await log.read(20, 36, 1e6), [{ ...entry(20), term: 99 }]);
});

test("AppliedLog: read returns 'released' for entries compacted from the log before or during the read", async () => {
  const { storage, log } = setUp({
    read: () => {
      storage.first = 25;
      return Promise.reject(new Error("ENOENT"));
    },
  });
  assert.equal(await log.read(10, 36, 1e6), "released");
  assert.equal(await log.read(20, 36, 1e6), "released");
});

test("AppliedLog: reads compacted entries from WAL files that still exist", async () => {
  const { log } = setUp();
  assert.deepEqual(await log.read(5, 36, 1e6), range(5, 10));
  const gone = setUp({ read: () => Promise.reject(new Error("ENOENT")) });
  assert.equal(await gone.log.read(5, 36, 1e6), "released");
});

test("AppliedLog: reads compacted entries across a change of term, but not those whose term is unknown", async () => {
  const { log } = setUp({
    read: (lo, _hi, _bytesMax, termOf) =>
      Promise.resolve(range(lo, lo + 2).map((one) => ({ ...one, term: termOf(one.index) ?? 0 }))),
  });
  assert.deepEqual(await log.read(7, 36, 1e6), [{ ...entry(7), term: 2 }, entry(8)]);
  assert.equal(await log.read(4, 36, 1e6), "released");
});

test("AppliedLog: rejects if a WAL file cannot be read", async () => {
  const { log } = setUp({ read: () => Promise.reject(new Error("damaged")) });
  await assert.rejects(log.read(20, 36, 1e6), /damaged/);
});

test("AppliedLog: the term of an unapplied entry, or of one before the WAL, is unknown", () => {
  const { log } = setUp();
  assert.equal(log.term(35), 3);
  assert.equal(log.term(36), undefined);
  assert.equal(log.term(5), 2);
  assert.equal(log.term(3), undefined);
});
