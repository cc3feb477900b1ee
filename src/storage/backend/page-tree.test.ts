import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Prng } from "#base";
import { MemoryPageFile } from "../../../test/support/fakes/memory-page-file.ts";
import { openLmdbBackend } from "./lmdb-backend.ts";
import { keyOf, type PageNode } from "./page-layout.ts";
import { findTable, type ReadAll, readPage, TreeWalk } from "./page-tree.ts";
import { storeFileOf } from "./read-only-backend.ts";
import { PAGE_BYTES } from "./types.ts";

/** Long keys, so that few fit into a page and the tree is deep. */
const keyAt = (number: number): Buffer => Buffer.from(String(number).padStart(900, "0"));
const numberOf = (row: PageNode): number => Number(keyOf(row).latin1Slice());

test("TreeWalk: from any key → the rows after it, the rows before it, and its own row", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-page-tree-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const prng = new Prng(Number(process.env["SEED"] ?? 1));
  const all = Array.from({ length: 200 }, (_, number) => number);
  const backend = await openLmdbBackend({ directory });
  for (const number of all) backend.put("key", keyAt(number), Buffer.alloc(prng.below(5_000)));
  await backend.commit();
  // A deleted row's key can stay in a branch page.
  const deleted = all.filter((number) => number === 0 || number === 199 || prng.chance(0.3));
  for (const number of deleted) backend.delete("key", keyAt(number));
  await backend.close();
  const kept = all.filter((number) => !deleted.includes(number));

  const file = new MemoryPageFile(readFileSync(storeFileOf(directory, 1)), PAGE_BYTES);
  const root = findTable(file, "key");
  assert.ok(root.tree.depth >= 3);
  const walk = new TreeWalk(file, root);
  for (const start of all) {
    const after = kept.filter((number) => number >= start);
    const before = kept.filter((number) => number < start).reverse();
    assert.deepEqual(Array.from(walk.rows(keyAt(start)), numberOf), after);
    assert.deepEqual(Array.from(walk.rows(keyAt(start), true), numberOf), before);
  }

  let batches = 0;
  const readAll: ReadAll = (runs, use) => {
    batches += 1;
    for (const run of runs) use(readPage(file, run.page), run);
  };
  const found: number[] = [];
  walk.find(all.map(keyAt), readAll, (_, row) => found.push(numberOf(row)));
  assert.deepEqual(found, kept);
  assert.equal(batches, root.tree.depth);
});
