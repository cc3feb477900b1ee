/**
 * Scans a table by reading its pages directly from the store file, bypassing LMDB. The reads block,
 * so it is meant for worker threads.
 *
 * LMDB's memory map fetches 4 KiB for each miss, keeps what it has read resident, and can crash on
 * a corrupt page. This scan validates every page (page-tree.ts), joins adjacent reads, and has the
 * kernel load the next group of rows (a window) while the caller works on the current one.
 *
 * The caller must keep commits from reusing the table's pages, and verify each row's checksum.
 */
import { fstatSync, readSync } from "node:fs";
import { noteProgress } from "#thread";
import { JOINED_BYTES_MAX, joinRuns, requestRuns } from "./page-cache.ts";
import type { PageFile } from "./page-file.ts";
import { checkOverflow, fail, PAGE_HEADER_BYTES, type PageNode, type Run } from "./page-layout.ts";
import { type TableRoot, TreeWalk } from "./page-tree.ts";
import type { Stored } from "./record-checksum.ts";

/** A read-ahead window ends after this many branch and leaf pages, or this many overflow bytes. */
const WINDOW = { pages: 64, overflowBytes: 16 * 1024 * 1024 };
const NOTHING: Buffer = Buffer.alloc(0);

export interface PageScanOptions {
  readonly descriptor: number;
  readonly root: TableRoot;
  /** The first key wanted. */
  readonly lo?: Buffer;
  /**
   * Set if the caller will rarely or never call `stored`. Overflow pages are then not read ahead.
   */
  readonly skipsValues?: boolean;
  /** Set if the caller needs only a few rows. Leaves are then read singly, without read-ahead. */
  readonly isShort?: boolean;
}

/** A cursor over a table's rows. Its methods throw DamagedPages or a system error. */
export class PageScan {
  /** The current row's key, valid until the next row. */
  key = NOTHING;
  /** The size of the current row as stored, with its checksum. */
  size = 0;
  readonly #options: PageScanOptions;
  readonly #file: PageFile;
  readonly #leaves: Iterator<PageNode[], undefined>;
  /** A buffer for the keys of each length. Copying a short key is faster than a view of it. */
  readonly #keys: Buffer[] = [];
  readonly #windowPages: number;
  /**
   * A ring buffer of the latest branch and leaf pages. It holds at least two read-ahead windows.
   */
  readonly #ring: Buffer;
  #pagesRead = 0;
  /** The rows of the leaf that the next window begins in. */
  #leaf: PageNode[] = [];
  #leafPosition = 0;
  #current: PageNode[] = [];
  #ahead: PageNode[];
  #position = -1;
  /** The overflow pages that `#joinedMemory` holds. */
  #joined: Run = { page: 0, bytes: 0 };
  #joinedMemory = NOTHING;

  constructor(options: PageScanOptions) {
    const { descriptor, root, lo = NOTHING, isShort = false } = options;
    const { pageBytes, tree } = root;
    this.#options = options;
    this.#file = {
      pageBytes,
      sizeBytes: fstatSync(descriptor).size,
      read: (page) => this.#readPage(page),
      request: isShort ? undefined : (runs) => requestRuns(descriptor, pageBytes, runs),
    };
    this.#windowPages = isShort ? 1 : WINDOW.pages;
    // Each of the two windows needs spare pages: it can begin in the previous window's last leaf,
    // and may have to descend the whole tree to reach its last row.
    this.#ring = Buffer.allocUnsafeSlow(2 * (1 + this.#windowPages + tree.depth) * pageBytes);
    this.#leaves = new TreeWalk(this.#file, root).rowsByLeaf(lo);
    this.#ahead = this.#readWindow();
  }

  /** Moves to the next row. Returns false at the end of the table. */
  next(): boolean {
    this.#position += 1;
    if (this.#position >= this.#current.length) {
      [this.#current, this.#ahead] = [this.#ahead, this.#readWindow()];
      this.#position = 0;
    }
    const row = this.#current[this.#position];
    if (row === undefined) return false;
    const { memory, keyAt, keyEnd } = row;
    const key = (this.#keys[keyEnd - keyAt] ??= Buffer.alloc(keyEnd - keyAt));
    for (let at = keyAt; at < keyEnd; at += 1) key[at - keyAt] = memory[at] as number;
    this.key = key;
    this.size = row.size;
    return true;
  }

  /** The current row as stored, not yet verified. It is valid until the next row. */
  stored(): Stored {
    const row = this.#current[this.#position] as PageNode;
    if (row.bytes === 0) return { bytes: row.memory, at: row.keyEnd, size: row.size };
    const { pageBytes, transaction } = this.#options.root;
    let at = (row.page - this.#joined.page) * pageBytes;
    if (at < 0 || at + row.bytes > this.#joined.bytes) {
      this.#readJoined(row);
      at = 0;
    }
    checkOverflow(this.#joinedMemory.subarray(at), row, transaction);
    return { bytes: this.#joinedMemory, at: at + PAGE_HEADER_BYTES, size: row.size };
  }

  /** Reads the current row's overflow pages, together with adjacent pages of the following rows. */
  #readJoined(row: PageNode): void {
    const { descriptor, root, skipsValues } = this.#options;
    const [run = row] = skipsValues ? [] : joinRuns(this.#current, root.pageBytes, this.#position);
    if (run.bytes > this.#joinedMemory.length) {
      this.#joinedMemory = Buffer.allocUnsafeSlow(Math.max(run.bytes, JOINED_BYTES_MAX));
    }
    const count = readSync(descriptor, this.#joinedMemory, 0, run.bytes, run.page * root.pageBytes);
    noteProgress();
    if (count < run.bytes) fail(`page ${run.page}: the file ends there`);
    this.#joined = run;
  }

  #readWindow(): PageNode[] {
    const rows: PageNode[] = [];
    const pagesMax = this.#pagesRead + this.#windowPages;
    for (
      let bytes = 0;
      (this.#pagesRead < pagesMax || rows.length === 0) && bytes < WINDOW.overflowBytes;
    ) {
      const row = this.#leaf[this.#leafPosition++];
      if (row === undefined) {
        const leaf = this.#leaves.next().value;
        if (leaf === undefined) break;
        [this.#leaf, this.#leafPosition] = [leaf, 0];
      } else {
        rows.push(row);
        bytes += row.bytes;
      }
    }
    if (!this.#options.skipsValues) this.#file.request?.(rows);
    return rows;
  }

  #readPage(page: number): Buffer | undefined {
    const { descriptor, root } = this.#options;
    const { pageBytes } = root;
    const at = (this.#pagesRead * pageBytes) % this.#ring.length;
    this.#pagesRead += 1;
    const bytes = this.#ring.subarray(at, at + pageBytes);
    const count = readSync(descriptor, bytes, 0, pageBytes, page * pageBytes);
    noteProgress();
    return count === pageBytes ? bytes : undefined;
  }
}
