/**
 * Checks that a file is safe for LMDB to open: its meta pages, all its trees and its free list, and
 * that no page belongs to more than one of them.
 */
import { closeSync, openSync } from "node:fs";
import { checkHeader, DiskPageFile, LARGE_CHUNK_BYTES, type PageFile } from "./page-file.ts";
import { checkOverflow, fail, type PageNode, readNumber, valueOf } from "./page-layout.ts";
import { currentMeta, readPage, readTables, storedName, TreeWalk } from "./page-tree.ts";
import { TABLE_NAMES } from "./types.ts";

const NAMES: ReadonlySet<string> = new Set(TABLE_NAMES.map(storedName));

/**
 * How much of the file to validate. "whole" reads every page in use. "structure" does not read the
 * leaves of table `key`, which are nearly all of a large file, and checks only their page numbers.
 */
export type PageCheck = "structure" | "whole";

/** Validates a store file, if it exists. Throws DamagedHeader or DamagedPages. */
export function checkFile(path: string, check: PageCheck): void {
  const pageBytes = checkHeader(path);
  if (pageBytes === undefined) return;
  const chunkBytes = check === "whole" ? LARGE_CHUNK_BYTES : pageBytes;
  const descriptor = openSync(path, "r");
  try {
    checkPages(new DiskPageFile(descriptor, pageBytes, chunkBytes), check);
  } finally {
    closeSync(descriptor);
  }
}

/**
 * Validates the file's trees and free list, or throws DamagedPages. The caller must have checked
 * the magic, version and page size.
 */
export function checkPages(file: PageFile, check: PageCheck): void {
  const meta = currentMeta(file);
  const taken = new Uint8Array(meta.lastPage + 1);
  const checkRow = (row: PageNode): void => {
    if (row.bytes > 0) checkOverflow(readPage(file, row.page), row, meta.transaction);
  };
  for (const [name, root] of readTables(file, meta, taken)) {
    if (!NAMES.has(name)) fail(`unknown table "${name}"`);
    const isRead = check === "whole" || name !== storedName("key") || root.tree.depth < 2;
    const walk = new TreeWalk(file, root, { taken });
    walk.check(`table ${name.slice(0, -1)}`, isRead ? checkRow : undefined);
  }
  const walk = new TreeWalk(file, { ...meta, tree: meta.free }, { taken });
  walk.check("the free list", (row) => {
    checkRow(row);
    const freedBy = readNumber(row.memory, row.keyAt);
    if (freedBy > meta.transaction || freedBy < 1) {
      fail(`the free list names invalid transaction ${freedBy}`);
    }
    takeFreePages(walk, readValue(file, row));
  });
}

function readValue(file: PageFile, row: PageNode): Buffer {
  if (row.bytes === 0) return valueOf(row);
  const length = Math.ceil(row.bytes / file.pageBytes);
  const pages = Array.from({ length }, (_, at) => readPage(file, row.page + at));
  return valueOf(row, Buffer.concat(pages));
}

/**
 * Marks the pages in one free list value as taken. The value is a count n followed by n numbers, as
 * mdb_midl_xmerge reads them: a page, or -c followed by the first of c consecutive pages. The page
 * numbers are not collected, since a large list can exceed the thread's heap.
 */
function takeFreePages(walk: TreeWalk, list: Buffer): void {
  const count = list.length < 8 ? Number.NaN : readNumber(list, 0);
  if (!(8 * (count + 1) <= list.length)) fail(`a list of ${count} pages in ${list.length} bytes`);
  for (let entry = 1; entry <= count; entry += 1) {
    const number = list.readBigInt64LE(8 * entry);
    if (number > 0n) walk.take(Number(number), 1);
    if (number >= 0n) continue;
    entry += 1;
    if (entry > count) fail("a list of free pages is truncated");
    walk.take(readNumber(list, 8 * entry), Number(-number));
  }
}
