/** LMDB environment setup shared by all threads, which must use the same options. */
import { open, type Database, type RootDatabase } from "lmdb";
import { copyShort } from "#base";
import type { Decompressor } from "./compressed-record.ts";
import { checkLmdbVersion } from "./lmdb-version.ts";
import { detachLockTable } from "./lock-table.ts";
import { checkHeader } from "./page-file.ts";
import { checkedTree, fail, readTree, TREE_BYTES } from "./page-layout.ts";
import type { TableRoot } from "./page-tree.ts";
import type { Stored } from "./record-checksum.ts";
import { PAGE_BYTES, type Table, TABLE_NAMES } from "./types.ts";

/** Store files are accessible to their owner only. */
const FILE_MODE = 0o600;

export type BinaryDatabase = Database<Buffer, Buffer> & {
  /** Set on table `key` of a store that may hold compressed rows. */
  decompressor?: Decompressor;
};

/**
 * Key and value codecs for lmdb-js. Its built-in binary codec allocates two ArrayBuffers per row,
 * which costs more than the read itself. These copy only keys, into Node's buffer pool.
 */
const keyEncoder = {
  writeKey(key: Buffer, target: Buffer, start: number): number {
    copyShort(key, target, start);
    return start + key.length;
  },
  readKey(source: Buffer, start: number, end: number): Buffer {
    const key = Buffer.allocUnsafe(end - start);
    for (let at = start; at < end; at += 1) key[at - start] = source[at] as number;
    return key;
  },
};

/**
 * A row as `getRange` yields it. The value includes the checksum, and is valid until the next row
 * is read.
 */
export interface RawRow {
  readonly key: Buffer;
  readonly value: Stored;
}

const valueEncoder = {
  encode: (value: Buffer): Buffer => value,
  decode: storedIn,
};

let lastFound: Uint8Array | undefined;
let lastBuffer: Buffer = Buffer.alloc(0);

/**
 * Describes the value that lmdb-js has found, in an ordinary Buffer. lmdb-js returns a view of the
 * memory map, or its reused read buffer with the `length` redefined. Native code ignores that
 * `length`, and it would slow down each function that also sees other buffers.
 */
export function storedIn(found: Uint8Array, size = found.length): Stored {
  if (found !== lastFound) {
    lastFound = found;
    lastBuffer = Buffer.from(found.buffer, found.byteOffset, found.byteLength);
  }
  return { bytes: lastBuffer, at: 0, size };
}

export interface Environment {
  readonly root: RootDatabase<Buffer, Buffer>;
  readonly tables: ReadonlyMap<Table, BinaryDatabase>;
}

/**
 * How a store file is opened. "draft" is like "write", but commits are not synced, so a power loss
 * may leave them partly written.
 */
export type OpenMode = "write" | "read" | "draft";

/**
 * Opens a store file with LMDB. Read-ahead is off, because a point read would map 128 KiB for one
 * page, and mapped pages count as resident memory. Overlapping sync is off, so a commit returns
 * only when it is durable. Unused parts of pages are zeroed, because they would otherwise contain
 * freed heap memory, and the file is sent to peers.
 */
export function openEnvironment(
  path: string,
  mode: OpenMode = "write",
  newPageBytes = PAGE_BYTES,
): Environment {
  checkLmdbVersion();
  checkHeader(path);
  const binary = { keyEncoding: "binary", encoding: "binary" } as const;
  const root = open<Buffer, Buffer>({
    ...binary,
    path,
    noSubdir: true,
    pageSize: newPageBytes,
    maxDbs: TABLE_NAMES.length + 1,
    maxReaders: 512,
    overlappingSync: false,
    noMemInit: false,
    cache: false,
    readOnly: mode === "read",
    noSync: mode === "draft",
    ...{ noReadAhead: true, permissionsMode: FILE_MODE },
  });
  if (mode === "write") detachLockTable(path);
  const tables = new Map<Table, BinaryDatabase>();
  for (const name of TABLE_NAMES) {
    const options = { name, cache: false, keyEncoder, encoder: valueEncoder };
    tables.set(name, root.openDB<Buffer, Buffer>(options));
  }
  return { root, tables };
}

export interface EnvironmentSize {
  total: number;
  inUse: number;
  fixed: number;
  others: number;
}

interface TreeStats {
  readonly entryCount: number;
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  readonly overflowPages: number;
}

interface EnvironmentStats extends TreeStats {
  readonly pageSize: number;
  readonly mapSize: number;
  readonly lastPageNumber: number;
  readonly lastTxnId: number;
  readonly root: TreeStats;
  readonly free: TreeStats;
}

/** Two pages at the front of the file hold LMDB's own state. */
const META_PAGES = 2;

/** Computes the store's size from LMDB's page counts. Takes a few lookups, even if it is large. */
export function environmentSize(environment: Environment): EnvironmentSize {
  const whole = environment.root.getStats() as EnvironmentStats;
  const tables = [...environment.tables.values()].map((table) => table.getStats() as TreeStats);
  const trees = [whole.root, whole.free, ...tables].map(treePages);
  const { pageSize } = whole;
  const others = tables.filter((_, at) => TABLE_NAMES[at] !== "key").map(treePages);
  return {
    total: (whole.lastPageNumber + 1) * pageSize,
    inUse: trees.reduce((sum, pages) => sum + pages, META_PAGES) * pageSize,
    fixed: (META_PAGES + trees.filter((pages) => pages > 0).length) * pageSize,
    others: others.reduce((sum, pages) => sum + Math.max(0, pages - 1), 0) * pageSize,
  };
}

/** Declares the second argument of `getBinaryFast`, which lmdb-js's types omit. */
export interface FastDatabase {
  getBinaryFast(key: Buffer, options?: object): Uint8Array | undefined;
}

/** The root of table `key` as a read transaction sees it. Throws DamagedPages. */
export function keyTableRoot({ root }: Environment, transaction?: object): TableRoot {
  // LMDB's main table maps each table's name to its tree. lmdb-js ends the names with NUL.
  const found = (root as FastDatabase).getBinaryFast(Buffer.from("key\0"), { transaction });
  if (found?.length !== TREE_BYTES) fail('table "key" is missing');
  const tree = checkedTree(readTree(storedIn(found).bytes, 0));
  const { lastTxnId, lastPageNumber, pageSize } = root.getStats() as EnvironmentStats;
  return { tree, transaction: lastTxnId, lastPage: lastPageNumber, pageBytes: pageSize };
}

/** True if LMDB's free list has no entries. */
export function isFreelistEmpty(environment: Environment): boolean {
  return (environment.root.getStats() as EnvironmentStats).free.entryCount === 0;
}

export function lastPage(environment: Environment): number {
  return (environment.root.getStats() as EnvironmentStats).lastPageNumber;
}

/** The bytes in use, and the size of the memory map in bytes. */
export function mapUse({ root }: Environment): { used: number; mapped: number } {
  const { lastPageNumber, pageSize, mapSize } = root.getStats() as EnvironmentStats;
  return { used: (lastPageNumber + 1) * pageSize, mapped: mapSize };
}

function treePages(stats: TreeStats): number {
  return stats.treeBranchPageCount + stats.treeLeafPageCount + stats.overflowPages;
}
