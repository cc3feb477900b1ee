/**
 * Walks the B-trees of an LMDB file and validates their structure, which LMDB itself does not
 * check. LMDB memory-maps the file, so one flipped byte in a page header, node length or page
 * number can cause a crash, an endless loop, or reuse of a live page. The content of rows is not
 * checked here; rows have their own checksums, which are verified on read. A failed check throws
 * DamagedPages.
 */
import { compareShort } from "#base";
import type { PageFile } from "./page-file.ts";
import * as layout from "./page-layout.ts";
import {
  fail,
  type PageKey,
  type Meta,
  type PageNode,
  type Run,
  type Tree,
} from "./page-layout.ts";
import type { Table } from "./types.ts";

/** How many leaves a walk prefetches at once. The number doubles with each group. */
const LEAF_GROUP = { first: 2, max: 256 };

/** A tree as one transaction sees it, with upper bounds of its transaction IDs and page numbers. */
export interface TableRoot extends Pick<Meta, "transaction" | "lastPage" | "pageBytes"> {
  readonly tree: Tree;
}

export interface WalkOptions {
  /** One flag per page, set once a tree or the free list claims it. Only for full walks. */
  readonly taken?: Uint8Array | undefined;
  /** Whether each row describes another tree, as in LMDB's main table. */
  readonly holdsTrees?: boolean;
}

/** A page, and the range [lo, hi) in which its keys must lie. */
interface Place extends Run {
  readonly lo?: PageKey | undefined;
  readonly hi?: PageKey | undefined;
}

/**
 * Reads page ranges in parallel, and calls `use` for each. Skips a range that cannot be read, or
 * for which `use` throws DamagedPages.
 */
export type ReadAll = <R extends Run>(runs: R[], use: (bytes: Buffer, run: R) => void) => void;

/** Walks one tree. The rows that it returns point into the buffers of `PageFile.read`. */
export class TreeWalk {
  readonly #file: PageFile;
  readonly #root: TableRoot;
  readonly #options: WalkOptions;
  #branchPages = 0;
  #overflowPages = 0;

  constructor(file: PageFile, root: TableRoot, options: WalkOptions = {}) {
    this.#file = file;
    this.#root = root;
    this.#options = options;
  }

  /**
   * Validates the whole tree. Call it on a new TreeWalk, since page counts accumulate. Without
   * `visit`, leaves are counted but not read.
   */
  check(name: string, visit: ((row: PageNode) => void) | undefined): void {
    const { tree } = this.#root;
    if (tree.root < 0) return;
    let leafPages = 0;
    let entries = 0;
    for (const leaves of this.#leaves((children) => children)) {
      leafPages += leaves.length;
      if (visit === undefined) continue;
      for (const leaf of leaves) {
        const rows = this.#rowsOf(leaf);
        entries += rows.length;
        for (const row of rows) visit(row);
      }
    }
    const found = [this.#branchPages, leafPages, this.#overflowPages, entries];
    const wanted = [tree.branchPages, tree.leafPages, tree.overflowPages, tree.entries];
    if (visit === undefined) found.length = wanted.length = 2;
    if (found.some((count, at) => count !== wanted[at])) {
      fail(`${name} has ${found.join(", ")} pages and rows, expected ${wanted.join(", ")}`);
    }
  }

  /** The rows from `start` on, or with `isReverse` those below it. Reads no overflow page. */
  *rows(start: Buffer, isReverse = false): Generator<PageNode, undefined, void> {
    for (const rows of this.rowsByLeaf(start, isReverse)) yield* rows;
  }

  /** Like `rows`, for one leaf at a time. */
  *rowsByLeaf(start: Buffer, isReverse = false): Generator<PageNode[], undefined, void> {
    const from = { memory: start, keyAt: 0, keyEnd: start.length };
    const choose = (children: Place[]): Place[] => {
      const at = children.findIndex(({ hi }) => this.#isBelow(from, hi));
      if (!isReverse) return children.slice(at);
      return (at < 0 ? children : children.slice(0, at + 1)).reverse();
    };
    let groupSize = LEAF_GROUP.first;
    for (const leaves of this.#leaves(choose)) {
      for (; leaves.length > 0; groupSize = Math.min(2 * groupSize, LEAF_GROUP.max)) {
        const group = leaves.splice(0, groupSize);
        this.#file.request?.(group);
        for (const leaf of group) {
          const rows = this.#rowsOf(leaf);
          const at = rows.findIndex((row) => !this.#isBelow(row, from));
          const below = rows.splice(0, at < 0 ? rows.length : at);
          yield isReverse ? below.reverse() : rows;
        }
      }
    }
  }

  /**
   * Looks for the rows with these keys. It reads one level of the tree for all keys at once, and
   * checks only the nodes on their paths.
   */
  find(
    keys: readonly Buffer[],
    readAll: ReadAll,
    visit: (key: Buffer, row: PageNode) => void,
  ): void {
    const { tree, transaction, pageBytes } = this.#root;
    let level = [{ page: tree.root, bytes: pageBytes, keys }];
    for (let height = tree.depth; height > 0; height -= 1) {
      const below: typeof level = [];
      readAll(level, (memory, { page, keys }) => {
        layout.checkPageHeader(memory, page, height > 1 ? layout.BRANCH : layout.LEAF, transaction);
        const groups = Map.groupBy(keys, (key) => layout.searchPage(memory, page, key));
        for (const [index, group] of groups) {
          const node = layout.readNode(memory, page, index);
          if (height > 1) below.push({ page: node.page, bytes: pageBytes, keys: group });
          else for (const key of group) if (hasKey(node, key)) visit(key, node);
        }
      });
      level = below;
    }
  }

  /** Marks `count` pages as in use, to detect pages that are referenced twice. */
  take(page: number, count: number): void {
    const { lastPage } = this.#root;
    const { taken } = this.#options;
    if (!(page >= 2 && count >= 1 && page + count - 1 <= lastPage)) {
      fail(`pages ${page} to ${page + count - 1} are out of range (2 to ${lastPage})`);
    }
    if (taken === undefined) return;
    for (let at = page; at < page + count; at += 1) {
      if (taken[at] !== 0) fail(`page ${at} is in use twice`);
      taken[at] = 1;
    }
  }

  /**
   * Yields the leaves under `places`, grouped by parent. `choose` selects the children to visit.
   */
  *#leaves(
    choose: (children: Place[]) => Place[],
    height = this.#root.tree.depth,
    places: Place[] = [{ page: this.#root.tree.root, bytes: this.#root.pageBytes }],
  ): Generator<Place[], void, void> {
    if (height === 0) return;
    for (const place of places) {
      this.take(place.page, 1);
      if (height > 1) yield* this.#leaves(choose, height - 1, choose(this.#childrenOf(place)));
    }
    if (height === 1) yield places;
  }

  #childrenOf({ page, lo, hi }: Place): Place[] {
    this.#branchPages += 1;
    // Copy the page: the children's bounds point into it, and the file may reuse its buffer.
    const nodes = layout.readNodes(Buffer.from(this.#read(page, layout.BRANCH)), page);
    return nodes.map((node, index) => {
      const from = index === 0 ? lo : node;
      const to = nodes[index + 1] ?? hi;
      if (this.#isBelow(from, to)) return { page: node.page, bytes: node.bytes, lo: from, hi: to };
      if (!this.#isBelow(from, hi)) fail(`page ${page}: key ${index} is out of range`);
      return fail(`page ${page}: key ${index + 1} is out of order`);
    });
  }

  #rowsOf({ page, lo, hi }: Place): PageNode[] {
    const rows = layout.readNodes(this.#read(page, layout.LEAF), page);
    let previous: PageNode | undefined;
    for (const row of rows) {
      if (!this.#isBelow(previous, row)) {
        fail(`page ${page}: key ${rows.indexOf(row)} is out of order`);
      }
      previous = row;
      if (row.flags === layout.NODE_BIG) this.#takeOverflow(row);
      if (row.flags !== layout.NODE_TREE) continue;
      if (this.#options.holdsTrees !== true || row.size !== layout.TREE_BYTES) {
        fail("unexpected subtree in a table");
      }
    }
    if ((lo !== undefined && this.#isBelow(rows[0], lo)) || !this.#isBelow(previous, hi)) {
      fail(`page ${page}: its ${rows.length} keys are outside its range`);
    }
    return rows;
  }

  #takeOverflow(row: PageNode): void {
    const { pageBytes, sizeBytes } = this.#file;
    const count = layout.overflowPagesOf(row, this.#root.transaction);
    this.take(row.page, count);
    if ((row.page + count) * pageBytes > sizeBytes) fail(`page ${row.page}: the file ends there`);
    this.#overflowPages += count;
  }

  #read(page: number, kind: number): Buffer {
    const bytes = readPage(this.#file, page);
    layout.checkPageHeader(bytes, page, kind, this.#root.transaction);
    return bytes;
  }

  /** Whether a < b. An undefined key is an open bound, for which the result is always true. */
  #isBelow(a: PageKey | undefined, b: PageKey | undefined): boolean {
    if (a === undefined || b === undefined) return true;
    if ((this.#root.tree.flags & layout.INTEGER_KEYS) === 0) {
      return compareShort(a.memory, a.keyAt, a.keyEnd, b.memory, b.keyAt, b.keyEnd) < 0;
    }
    if (a.keyEnd - a.keyAt !== 8 || b.keyEnd - b.keyAt !== 8) fail("invalid key in the free list");
    return layout.readNumber(a.memory, a.keyAt) < layout.readNumber(b.memory, b.keyAt);
  }
}

function hasKey({ memory, keyAt, keyEnd }: PageKey, key: Buffer): boolean {
  return compareShort(memory, keyAt, keyEnd, key, 0, key.length) === 0;
}

export function readPage(file: PageFile, page: number): Buffer {
  return file.read(page) ?? fail(`page ${page} is beyond the end of the file`);
}

/**
 * Validates both meta pages and returns the current one. The caller must have checked the magic,
 * version and page size.
 */
export function currentMeta(file: PageFile): Meta {
  const [first, second] = [0, 1].map((page) => {
    const bytes = file.read(page) ?? fail(`the file ends before meta page ${page}`);
    return layout.checkedMeta(bytes, page, file.sizeBytes);
  }) as [Meta, Meta];
  const meta = layout.newerMeta(first, second);
  const page = meta === first ? 0 : 1;
  // LMDB writes even transaction IDs to meta page 0, and odd IDs to meta page 1.
  if (meta.transaction % 2 !== page) {
    fail(`unexpected transaction ${meta.transaction} in meta page ${page}`);
  }
  return { ...meta, pageBytes: file.pageBytes };
}

/** lmdb-js stores table names as NUL-terminated strings. */
export const storedName = (table: Table): string => `${table}\0`;

/** The tables by their stored names. */
export function readTables(file: PageFile, meta: Meta, taken?: Uint8Array): Map<string, TableRoot> {
  const tables = new Map<string, TableRoot>();
  const walk = new TreeWalk(file, { ...meta, tree: meta.main }, { taken, holdsTrees: true });
  walk.check("the list of tables", (row) => {
    if (row.flags !== layout.NODE_TREE) fail("unexpected row in the list of tables");
    const tree = layout.checkedTree(layout.readTree(row.memory, row.keyEnd));
    tables.set(layout.keyOf(row).latin1Slice(), { ...meta, tree });
  });
  return tables;
}

/** Returns the root of a table's tree, as of the last commit. */
export function findTable(file: PageFile, table: Table): TableRoot {
  const tables = readTables(file, currentMeta(file));
  return tables.get(storedName(table)) ?? fail(`table "${table}" is missing`);
}
