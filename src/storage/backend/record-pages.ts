/**
 * Finds and reads the pages of rows without LMDB, to bring them into the page cache.
 *
 * LMDB reads through a memory map, 4 KiB at a time, and each miss stops its thread. This reads one
 * level of the tree for all rows at once, so that the disk works on them in parallel.
 *
 * It holds no transaction, so a commit may reuse a page meanwhile. A page that makes no sense is
 * skipped, and a row counts only with its checksum. Callers fall back to LMDB for what is not
 * found, which also is what reports corruption.
 */
import { compareShort } from "#base";
import { CachedFile } from "./page-cache.ts";
import { findTable } from "./page-check.ts";
import {
  BRANCH,
  DamagedPages,
  LEAF,
  NODE_BIG,
  NODE_HEADER_BYTES,
  PAGE_HEADER_BYTES,
  readNumber,
  type Tree,
} from "./page-tree.ts";
import type { Table } from "./types.ts";

/** Larger rows are only cached, in parts of this size. */
const READ_BYTES_MAX = 2 * 1024 * 1024;
/** A scan joins reads up to this size, which stays in the processor's cache. */
const JOINED_BYTES_MAX = 128 * 1024;
/** Leaves that a scan reads at once, doubling from the first group on. */
const SCAN_LEAVES = { first: 2, max: 64 };
/** The rows on each side of its range that a scan reads to check it (lmdb-rows.ts). */
const NEIGHBOR_ROWS = 2;
/** A scan that misses the cache reads at least this much, since it will probably continue. */
const READ_AHEAD_BYTES = 8 * 1024 * 1024;
/** Where the kernel cannot tell, a read is a miss if it takes this long, and again per size. */
const SLOW_READ_MS = 0.1;
const SLOW_READ_BYTES = 64 * 1024;

interface Read {
  readonly offset: number;
  readonly bytes: number;
  /** Gets a view that is valid during the call. May add the reads of the next level. */
  use(bytes: Buffer, next: Read[]): void;
}

interface RowPlace {
  readonly size: number;
  /** The first overflow page, or 0 for a row that is in its leaf, at `dataAt`. */
  readonly overflow: number;
  readonly dataAt: number;
}

/** `stored` includes the checksum, has not been verified, and is valid during the call. */
export type RowVisitor = (key: Buffer, stored: Buffer) => void;

export class RecordPages {
  /** Reads so far that were not in the page cache. */
  misses = 0;
  readonly #file: CachedFile;
  readonly #pageBytes: number;
  readonly #mayWait: boolean;
  readonly #trees = new Map<Table, Tree>();

  /** Without `mayWait`, what is not cached is only counted. The caller keeps the descriptor. */
  constructor(descriptor: number, pageBytes: number, mayWait: boolean) {
    this.#file = new CachedFile(descriptor, READ_BYTES_MAX);
    this.#pageBytes = pageBytes;
    this.#mayWait = mayWait;
  }

  /** Call after a commit, to see its rows. */
  refresh(): void {
    this.#trees.clear();
  }

  /** Reads the rows with these keys, which must ascend. Visits them in any order. */
  readRows(table: Table, keys: readonly Buffer[], visit: RowVisitor): void {
    const tree = this.#tree(table);
    if (tree !== undefined) this.#readAll([this.#search(tree.root, tree.depth, keys, visit)]);
  }

  /**
   * Reads the pages of table `key` for a scan from `lo` with these limits. Returns the number of
   * rows read, which may be many more.
   */
  readScan(lo: Buffer, limit: number, bytesMax: number): number {
    const tree = this.#tree("key");
    if (tree === undefined) return 0;
    this.#readBefore(tree.root, tree.depth, lo, NEIGHBOR_ROWS);
    const missesBefore = this.misses;
    let rows = 0;
    let bytes = 0;
    let extraRows = 1 + NEIGHBOR_ROWS;
    const isEnough = (): boolean =>
      extraRows <= 0 && (this.misses === missesBefore || bytes >= READ_AHEAD_BYTES);
    for (const leaves of this.#leavesFrom(tree.root, tree.depth, lo)) {
      const large: Read[] = [];
      for (const row of this.#rowsIn(leaves, lo)) {
        if (isEnough()) break;
        rows += 1;
        bytes += row.size;
        if (rows >= limit || bytes >= bytesMax) extraRows -= 1;
        if (row.overflow > 0) this.#addToScan(large, row);
      }
      this.#readAll(large);
      if (isEnough()) break;
    }
    return rows;
  }

  /** Reads the last `count` rows below `lo` under a page. Returns how many are still to be read. */
  #readBefore(page: number, height: number, lo: Buffer, count: number): number {
    let left = count;
    const children: number[] = [];
    const readLeaf: Read["use"] = (leaf, next) => {
      for (let node = lastNodeUpTo(leaf, lo, 0); node >= 0 && left > 0; node -= 1) {
        if (compareNode(leaf, node, lo) === 0) continue;
        const row = rowAt(leaf, node);
        if (row.overflow > 0) next.push(...this.#overflowReads(row, () => {}));
        left -= 1;
      }
    };
    const list = (branch: Buffer): void => {
      const last = lastNodeUpTo(branch, lo, 1);
      for (let node = last; node >= Math.max(0, last - count); node -= 1) {
        children.push(childOf(branch, node));
      }
    };
    const isLeaf = height === 1;
    this.#readAll([this.#pageRead(page, isLeaf ? LEAF : BRANCH, isLeaf ? readLeaf : list)]);
    for (const child of children) {
      if (left > 0) left = this.#readBefore(child, height - 1, lo, left);
    }
    return left;
  }

  /** Rows that were appended in order lie side by side, and are read together. */
  #addToScan(reads: Read[], row: RowPlace): void {
    const last = reads.at(-1);
    const offset = row.overflow * this.#pageBytes;
    if (last !== undefined) {
      const gap = offset - last.offset - last.bytes;
      const bytes = offset + PAGE_HEADER_BYTES + row.size - last.offset;
      if (gap >= 0 && gap < this.#pageBytes && bytes <= JOINED_BYTES_MAX) {
        reads[reads.length - 1] = { offset: last.offset, bytes, use: last.use };
        return;
      }
    }
    reads.push(...this.#overflowReads(row, () => {}));
  }

  /** Undefined if the table is empty, or if its root cannot be found now. */
  #tree(table: Table): Tree | undefined {
    if (!this.#trees.has(table)) {
      const pageBytes = this.#pageBytes;
      const read = (page: number): Buffer | undefined => {
        let copy: Buffer | undefined;
        const use = (bytes: Buffer): void => void (copy = Buffer.from(bytes));
        this.#readAll([{ offset: page * pageBytes, bytes: pageBytes, use }]);
        return copy;
      };
      try {
        const file = { pageBytes, sizeBytes: Number.POSITIVE_INFINITY, read };
        this.#trees.set(table, findTable(file, table).tree);
      } catch (error) {
        if (!(error instanceof DamagedPages)) throw error;
      }
    }
    const tree = this.#trees.get(table);
    return tree?.depth === 0 ? undefined : tree;
  }

  #search(page: number, height: number, keys: readonly Buffer[], visit: RowVisitor): Read {
    if (height === 1) {
      return this.#pageRead(page, LEAF, (leaf, next) => {
        for (const key of keys) {
          const node = lastNodeUpTo(leaf, key, 0);
          if (node < 0 || compareNode(leaf, node, key) !== 0) continue;
          const row = rowAt(leaf, node);
          if (row.overflow === 0) visit(key, leaf.subarray(row.dataAt, row.dataAt + row.size));
          else next.push(...this.#overflowReads(row, (stored) => visit(key, stored)));
        }
      });
    }
    return this.#pageRead(page, BRANCH, (branch, next) => {
      for (const [node, below] of Map.groupBy(keys, (key) => lastNodeUpTo(branch, key, 1))) {
        next.push(this.#search(childOf(branch, node), height - 1, below, visit));
      }
    });
  }

  /** The leaves from the one that would hold `lo` on, in groups. */
  *#leavesFrom(page: number, height: number, lo: Buffer): Generator<number[]> {
    if (height === 1) return yield [page];
    const children: number[] = [];
    const list = (branch: Buffer): void => {
      for (let node = lastNodeUpTo(branch, lo, 1); node < nodeCount(branch); node += 1) {
        children.push(childOf(branch, node));
      }
    };
    this.#readAll([this.#pageRead(page, BRANCH, list)]);
    if (height > 2) {
      for (const child of children) yield* this.#leavesFrom(child, height - 1, lo);
      return;
    }
    for (let count = SCAN_LEAVES.first; children.length > 0; count *= 2) {
      yield children.splice(0, Math.min(count, SCAN_LEAVES.max));
    }
  }

  /** Reads leaves, and lists their rows from `lo` on. */
  #rowsIn(leaves: readonly number[], lo: Buffer): RowPlace[] {
    const lists = leaves.map((): RowPlace[] => []);
    const readOf = (page: number, at: number): Read =>
      this.#pageRead(page, LEAF, (leaf) => {
        for (let node = Math.max(0, lastNodeUpTo(leaf, lo, 0)); node < nodeCount(leaf); node += 1) {
          lists[at]?.push(rowAt(leaf, node));
        }
      });
    this.#readAll(leaves.map(readOf));
    return lists.flat();
  }

  #overflowReads({ size, overflow }: RowPlace, visit: (stored: Buffer) => void): Read[] {
    const start = overflow * this.#pageBytes;
    const total = PAGE_HEADER_BYTES + size;
    const isWhole = total <= READ_BYTES_MAX;
    const use = (bytes: Buffer): void => {
      if (isWhole) visit(bytes.subarray(PAGE_HEADER_BYTES));
    };
    return Array.from({ length: Math.ceil(total / READ_BYTES_MAX) }, (_, part) => ({
      offset: start + part * READ_BYTES_MAX,
      bytes: Math.min(READ_BYTES_MAX, total - part * READ_BYTES_MAX),
      use,
    }));
  }

  #pageRead(page: number, kind: number, use: Read["use"]): Read {
    return {
      offset: page * this.#pageBytes,
      bytes: this.#pageBytes,
      use: (bytes, next) => {
        if (readNumber(bytes, 0) === page && bytes.readUInt16LE(18) === kind) use(bytes, next);
      },
    };
  }

  /** Does the reads and those that they add, one level at a time. */
  #readAll(first: Read[]): void {
    for (let reads = first, next: Read[] = []; reads.length > 0; reads = next, next = []) {
      const missed: Read[] = [];
      for (const read of reads) {
        if (!Number.isSafeInteger(read.offset + read.bytes)) continue;
        const bytes = this.#file.readCached(read.offset, read.bytes);
        if (bytes === undefined) missed.push(read);
        else useIfValid(read, bytes, next);
      }
      const { knowsCache } = this.#file;
      if (knowsCache || !this.#mayWait) this.misses += missed.length;
      if (!this.#mayWait && missed.length > 0) return;
      this.#request(missed.sort((a, b) => a.offset - b.offset));
      for (const read of missed) {
        const startMs = performance.now();
        const bytes = this.#file.read(read.offset, read.bytes);
        const cachedMs = SLOW_READ_MS * (1 + read.bytes / SLOW_READ_BYTES);
        if (!knowsCache && performance.now() - startMs > cachedMs) this.misses += 1;
        useIfValid(read, bytes, next);
      }
    }
  }

  /** Requests reads that are in ascending order, joining those on adjacent pages. */
  #request(reads: readonly Read[]): void {
    let start: number | undefined;
    for (const [at, { offset, bytes }] of reads.entries()) {
      start ??= offset;
      const nextOffset = reads[at + 1]?.offset ?? Number.POSITIVE_INFINITY;
      if (nextOffset < offset + bytes + this.#pageBytes) continue;
      this.#file.request(start, offset + bytes - start);
      start = undefined;
    }
  }
}

function useIfValid(read: Read, bytes: Buffer, next: Read[]): void {
  if (bytes.length !== read.bytes) return;
  try {
    read.use(bytes, next);
  } catch (error) {
    // An offset in the page points outside it.
    const { code } = error as { code?: string };
    if (code !== "ERR_OUT_OF_RANGE" && code !== "ERR_BUFFER_OUT_OF_BOUNDS") throw error;
  }
}

function nodeCount(page: Buffer): number {
  return page.readUInt16LE(20) >>> 1;
}

function nodeAt(page: Buffer, node: number): number {
  return PAGE_HEADER_BYTES + page.readUInt16LE(PAGE_HEADER_BYTES + 2 * node);
}

function rowAt(leaf: Buffer, node: number): RowPlace {
  const at = nodeAt(leaf, node);
  const dataAt = at + NODE_HEADER_BYTES + leaf.readUInt16LE(at + 6);
  const isLarge = leaf.readUInt16LE(at + 4) === NODE_BIG;
  return { size: leaf.readUInt32LE(at), overflow: isLarge ? readNumber(leaf, dataAt) : 0, dataAt };
}

function childOf(branch: Buffer, node: number): number {
  const at = nodeAt(branch, node);
  return branch.readUInt32LE(at) + branch.readUInt16LE(at + 4) * 0x1_0000_0000;
}

function compareNode(page: Buffer, node: number, key: Buffer): number {
  const at = nodeAt(page, node) + NODE_HEADER_BYTES;
  return compareShort(page, at, at + page.readUInt16LE(at - 2), key, 0, key.length);
}

/** The last node from `first` on whose key is not above `key`, or else `first` - 1. */
function lastNodeUpTo(page: Buffer, key: Buffer, first: number): number {
  let low = first;
  let high = nodeCount(page);
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareNode(page, middle, key) <= 0) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}
