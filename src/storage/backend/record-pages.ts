/**
 * Finds and reads the pages of rows without LMDB, to bring them into the page cache. LMDB reads
 * through a memory map, 4 KiB at a time, and each miss stops its thread. This module lets the disk
 * work on many rows in parallel.
 *
 * It holds no transaction, so a commit may reuse a page during a read. The subtree of an invalid
 * page is therefore skipped, and callers must verify each row's checksum. For rows that are not
 * found, callers fall back to LMDB, and that read reports any real corruption.
 */
import { CachedFile, joinRuns, READ_BYTES_MAX, unlessDamaged } from "./page-cache.ts";
import { type PageNode, type Run, valueOf } from "./page-layout.ts";
import { findTable, TreeWalk } from "./page-tree.ts";
import type { Table } from "./types.ts";

/** How many rows a scan reads on each side of its range, to detect corruption (lmdb-rows.ts). */
const NEIGHBOR_ROWS = 2;
/** A scan that misses the cache reads at least this much, since it will probably continue. */
const READ_AHEAD_BYTES = 8 * 1024 * 1024;

/** Receives a row. `stored` includes the checksum, is unverified, and is valid only in the call. */
export type RowVisitor = (key: Buffer, stored: Buffer) => void;

export class RecordPages {
  readonly file: CachedFile;
  readonly #walks = new Map<Table, TreeWalk>();

  /** If `mayWait` is false, pages that are not in the page cache are skipped instead of read. */
  constructor(descriptor: number, pageBytes: number, mayWait: boolean) {
    this.file = new CachedFile(descriptor, pageBytes, mayWait);
  }

  /** Drops the cached tree roots. Call it after a commit, so that reads see the new rows. */
  refresh(): void {
    this.#walks.clear();
  }

  /**
   * Visits the rows with these keys, in any order. Rows larger than READ_BYTES_MAX are loaded into
   * the page cache but not visited.
   */
  readRows(table: Table, keys: readonly Buffer[], visit: RowVisitor): void {
    const { file } = this;
    const big: (Run & { key: Buffer; row: PageNode })[] = [];
    this.#walkOf(table)?.find(keys, file.readAll.bind(file), (key, row) => {
      if (row.bytes === 0) visit(key, valueOf(row));
      else big.push({ page: row.page, bytes: row.bytes, key, row });
    });
    const fitting = big.filter(({ bytes }) => bytes <= READ_BYTES_MAX);
    file.readAll(fitting, (run, { key, row }) => visit(key, valueOf(row, run)));
    file.load(big.filter(({ bytes }) => bytes > READ_BYTES_MAX));
  }

  /** Caches the pages that a scan of table `key` will need. After a miss, it also reads ahead. */
  readScan(lo: Buffer, limit: number, bytesMax: number): void {
    const { file } = this;
    const walk = this.#walkOf("key");
    if (walk === undefined) return;
    const missesBefore = file.misses;
    const big: Run[] = [];
    const loadBig = (): void => file.load([...joinRuns(big.splice(0), file.pageBytes)]);
    unlessDamaged(() => {
      let rows = 0;
      for (const row of walk.rows(lo, true)) {
        big.unshift(row);
        if (big.length === NEIGHBOR_ROWS) break;
      }
      let bytes = 0;
      let extraRows = 1 + NEIGHBOR_ROWS;
      for (const row of walk.rows(lo)) {
        if (row.bytes > 0) big.push(row);
        rows += 1;
        bytes += row.size;
        if (rows >= limit || bytes >= bytesMax) extraRows -= 1;
        if (extraRows === 0) loadBig();
        if (extraRows <= 0 && (file.misses === missesBefore || bytes >= READ_AHEAD_BYTES)) break;
      }
    });
    loadBig();
  }

  /** Returns the cached walker for a table's tree. Undefined if its root cannot be found now. */
  #walkOf(table: Table): TreeWalk | undefined {
    const { file } = this;
    if (!this.#walks.has(table)) {
      unlessDamaged(() => this.#walks.set(table, new TreeWalk(file, findTable(file, table))));
    }
    return this.#walks.get(table);
  }
}
