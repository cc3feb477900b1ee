import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { Worker } from "node:worker_threads";
import { open } from "lmdb";
import { Prng } from "#base";
import { openLmdbBackend } from "./lmdb-backend.ts";
import { checkHeader } from "./page-file.ts";
import { checkFile, checkPages } from "./page-check.ts";
import { MemoryPageFile } from "../../../test/support/fakes/memory-page-file.ts";
import { storeFileOf } from "./read-only-backend.ts";
import { PAGE_BYTES } from "./types.ts";

const ROUNDS = Math.max(12, Math.ceil(Number(process.env["PROP_RUNS"] ?? 0) / 100));

function temporary(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-pages-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

function revisionKey(revision: number): Buffer {
  const key = Buffer.alloc(17);
  key.writeUInt32BE(revision, 4);
  return key;
}

test("checkFile: accepts a store after random writes, deletes, defragmentations and reopens", async (t) => {
  const directory = temporary(t);
  const prng = new Prng(3);
  let backend = await openLmdbBackend({ directory });
  let sequence = 1;
  let revision = 0;
  for (let round = 1; round <= ROUNDS; round += 1) {
    for (let row = prng.below(prng.chance(0.2) ? 1_500 : 60); row >= 0; row -= 1) {
      revision += 1;
      const bytes = prng.chance(0.02) ? prng.below(40_000) : prng.below(400);
      backend.put("key", revisionKey(revision), prng.bytes(bytes));
      if (prng.chance(0.3)) backend.delete("key", revisionKey(1 + prng.below(revision)));
      const lease = Buffer.from(`lease ${prng.below(500)}`);
      if (prng.chance(0.1)) backend.put("lease", lease, prng.bytes(prng.below(100)));
      if (prng.chance(0.1)) backend.delete("lease", lease);
    }
    backend.setApplied({ index: round, term: 1 });
    await backend.commit();
    if (round % 5 === 0) {
      await backend.defragment();
      sequence += 1;
    }
    for (const check of ["whole", "structure"] as const) {
      checkFile(storeFileOf(directory, sequence), check);
    }
    if (round % 3 > 0) continue;
    await backend.close();
    backend = await openLmdbBackend({ directory });
  }
  await backend.close();
});

test("LmdbBackend: a store created with 4 KiB pages keeps its page size and rows", async (t) => {
  const directory = temporary(t);
  await open({ path: storeFileOf(directory, 1), pageSize: 4096, overlappingSync: false }).close();
  const backend = await openLmdbBackend({ directory });
  for (let at = 1; at <= 100; at += 1) backend.put("key", revisionKey(at), Buffer.alloc(100 * at));
  await backend.commit();
  await backend.defragment();
  await backend.close();
  assert.equal(checkHeader(storeFileOf(directory, 2)), 4096);
  const again = await openLmdbBackend({ directory });
  assert.equal(again.scan("key", revisionKey(0), undefined, 1_000).length, 100);
  await again.close();
});

/**
 * Regression: large values were written and compacted away within one batch, so LMDB allocated
 * their pages but never wrote them. At the next start, every member rejected its store as corrupt.
 */
test("checkFile: accepts a store whose large values were put and deleted in one batch", async (t) => {
  const directory = temporary(t);
  const backend = await openLmdbBackend({ directory });
  for (let at = 1; at <= 7; at += 1) backend.put("key", revisionKey(at), Buffer.alloc(1_000_000));
  backend.put("key", revisionKey(8), Buffer.from("small"));
  for (let at = 1; at <= 7; at += 1) backend.delete("key", revisionKey(at));
  await backend.close();
  const again = await openLmdbBackend({ directory });
  assert.equal(again.get("key", revisionKey(8))?.toString(), "small");
  await again.close();
});

test('checkPages: detects corrupt branch pages in either mode, and corrupt leaves of table `key` only in "whole" mode', async (t) => {
  const directory = temporary(t);
  const backend = await openLmdbBackend({ directory });
  for (let revision = 1; revision <= 400; revision += 1) {
    backend.put("key", revisionKey(revision), Buffer.alloc(100, revision));
  }
  backend.setApplied({ index: 1, term: 1 });
  await backend.commit();
  await backend.close();
  const bytes = readFileSync(storeFileOf(directory, 1));
  const pages = Array.from({ length: bytes.length / PAGE_BYTES }, (_, page) => page * PAGE_BYTES);
  const found = (at: number, check: "whole" | "structure"): boolean => {
    bytes[at] = (bytes[at] as number) ^ 0x04;
    try {
      checkPages(new MemoryPageFile(bytes, PAGE_BYTES), check);
      return false;
    } catch {
      return true;
    } finally {
      bytes[at] = (bytes[at] as number) ^ 0x04;
    }
  };
  const kindOf = (page: number): number => bytes.readUInt16LE(page + 18);
  const [branch] = pages.filter((page) => kindOf(page) === 1);
  assert.ok(branch !== undefined, "a tree with a branch page");
  const child = branch + 24 + bytes.readUInt16LE(branch + 24);
  for (const at of [branch + 18, branch + 22, branch + 24, child]) {
    assert.ok(found(at, "whole") && found(at, "structure"), `byte ${at - branch} of a branch page`);
  }
  const leaf = bytes.readUInt32LE(child) * PAGE_BYTES;
  const node = leaf + 24 + bytes.readUInt16LE(leaf + 24);
  for (const at of [leaf, leaf + 11, leaf + 18, leaf + 20, leaf + 22, leaf + 24, node, node + 6]) {
    assert.ok(found(at, "whole"), `byte ${at - leaf} of a page with rows`);
    assert.ok(!found(at, "structure"), "it was not to be read");
  }
});

test("openLmdbBackend: pages that would crash LMDB are rejected with DamagedFile at every start", async (t) => {
  const directory = temporary(t);
  const backend = await openLmdbBackend({ directory });
  for (let revision = 1; revision <= 400; revision += 1) {
    backend.put("key", revisionKey(revision), Buffer.alloc(100, revision));
  }
  await backend.commit();
  await backend.close();
  const path = storeFileOf(directory, 1);
  const bytes = readFileSync(path);
  for (let page = 2 * PAGE_BYTES; page < bytes.length; page += PAGE_BYTES) {
    // Corrupt the upper bound of the page's free space, which LMDB uses to locate rows.
    bytes.writeUInt16LE(0xfff0, page + 22);
  }
  writeFileSync(path, bytes);
  for (let start = 1; start <= 3; start += 1) {
    await assert.rejects(openLmdbBackend({ directory }), { name: "DamagedFile", code: "DAMAGED" });
  }
});

/** Builds a file without tables in which nearly all pages are free, each listed individually. */
function freePages(count: number): { bytes: Buffer; sizeBytes: number } {
  const valueBytes = 8 * (count + 1);
  const listPages = Math.ceil((24 + valueBytes) / PAGE_BYTES);
  const lastPage = 2 + listPages + count;
  const bytes = Buffer.from(new SharedArrayBuffer((3 + listPages) * PAGE_BYTES));
  const put = (at: number, value: number): void => void bytes.writeBigUInt64LE(BigInt(value), at);
  for (const meta of [0, 1]) {
    const at = meta * PAGE_BYTES;
    bytes.writeUInt16LE(0x08, at + 18);
    put(at + 40, (lastPage + 1) * PAGE_BYTES);
    bytes.writeUInt32LE(0x1_0008, at + 52);
    for (const [field, value] of [1, listPages, 1, 2].entries()) put(at + 64 + 8 * field, value);
    bytes.writeBigUInt64LE(0xffff_ffff_ffff_ffffn, at + 136);
    put(at + 144, lastPage);
    put(at + 152, 2 + meta);
  }
  const leaf = 2 * PAGE_BYTES;
  put(leaf, 2);
  bytes.writeUInt16LE(0x02, leaf + 18);
  bytes.writeUInt16LE(2, leaf + 20);
  bytes.writeUInt16LE(PAGE_BYTES - 64, leaf + 22);
  bytes.writeUInt16LE(PAGE_BYTES - 64, leaf + 24);
  const row = leaf + PAGE_BYTES - 40;
  bytes.writeUInt32LE(valueBytes, row);
  bytes.writeUInt32LE(0x8_0001, row + 4);
  for (const [field, value] of [1, 3, 1, listPages].entries()) put(row + 8 + 8 * field, value);
  const list = 3 * PAGE_BYTES;
  put(list, 3);
  bytes.writeUInt16LE(0x04, list + 18);
  bytes.writeUInt32LE(listPages, list + 20);
  put(list + 24, count);
  for (let at = 1; at <= count; at += 1) put(list + 24 + 8 * at, 2 + listPages + at);
  return { bytes, sizeBytes: (lastPage + 1) * PAGE_BYTES };
}

/**
 * Regression: compactions had freed half of a 12 GB store as single pages. Checking that free list
 * exhausted the store thread's heap at every start, so the store could not be opened.
 */
test("checkPages: checks 1.5 million free pages within the store thread's heap limit", async () => {
  const code = `const { workerData } = require("node:worker_threads");
    const { url, bytes, sizeBytes, pageBytes } = workerData;
    const read = (page) => Buffer.from(bytes.buffer).subarray(page * pageBytes, (page + 1) * pageBytes);
    import(url).then(({ checkPages }) => checkPages({ pageBytes, sizeBytes, read }, "whole"));`;
  const url = new URL("./page-check.ts", import.meta.url).href;
  const resourceLimits = { maxYoungGenerationSizeMb: 4, maxOldGenerationSizeMb: 64 };
  const workerData = { url, pageBytes: PAGE_BYTES, ...freePages(1_500_000) };
  const thread = new Worker(code, { eval: true, workerData, resourceLimits });
  // Rejects if the thread throws or runs out of memory.
  assert.deepEqual(await once(thread, "exit"), [0]);
});
