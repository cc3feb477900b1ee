/**
 * Parses and validates individual LMDB pages: meta, branch, leaf and overflow pages. On corrupt
 * input, these functions throw only DamagedHeader or DamagedPages.
 *
 * Source: MDB_page_header, MDB_meta, MDB_db, MDB_node and MDB_ovpage in lmdb-js's liblmdb/mdb.c,
 * little-endian and with 8-byte page numbers.
 */
import { compareShort } from "#base";
import { DamagedHeader, DamagedPages } from "./errors.ts";
import { KEY_BYTES_MAX } from "./types.ts";

export const PAGE_HEADER_BYTES = 24;
export const NODE_HEADER_BYTES = 8;
export const TREE_BYTES = 48;
export const META_BYTES = 160;
const OVERFLOW_BYTES = 24;

/** Offsets of fields. The free space lies between `lower` and `upper`, counted from the header. */
const HEADER = { page: 0, transaction: 8, kind: 18, lower: 20, upper: 22, overflowPages: 20 };
const META = { magic: 24, version: 28, map: 40, free: 48, main: 96, last: 144, transaction: 152 };
const NODE = { size: 0, flags: 4, keyBytes: 6 };

export const BRANCH = 0x01;
export const LEAF = 0x02;
const OVERFLOW = 0x04;
const META_KIND = 0x08;
export const NODE_BIG = 0x01;
export const NODE_TREE = 0x02;
/** The flag of a tree with integer keys. The free list has it: its keys are transaction IDs. */
export const INTEGER_KEYS = 0x08;
/** Flags for custom key order and duplicate values, which Holdfast's tables never use. */
const ORDER_FLAGS = 0x7e;
const ENCRYPTED = 0x2000;

const MAGIC = 0xbeefc0de;
const VERSION = 2;
const PAGE_BYTES_MIN = 512;
const PAGE_BYTES_MAX = 0x10000;
const NO_ROOT = 0xffff_ffff_ffff_ffffn;
const DEPTH_MAX = 32;
/** Upper bound for a plausible map size or transaction ID. */
const NUMBER_MAX = 2 ** 46;

export type Tree = Readonly<ReturnType<typeof readTree>>;
export type Meta = Readonly<ReturnType<typeof readMeta>>;

/** The part of the file that begins with `page` and has `bytes` bytes. */
export interface Run {
  readonly page: number;
  readonly bytes: number;
}

/** The key at [keyAt, keyEnd) in `memory`. */
export interface PageKey {
  readonly memory: Buffer;
  readonly keyAt: number;
  readonly keyEnd: number;
}

/**
 * A child pointer in a branch page, or a row in a leaf. Its Run fields locate the child page or the
 * value's overflow pages. `bytes` is 0 if the value is stored inline, after the key.
 */
export interface PageNode extends PageKey, Run {
  readonly flags: number;
  /** The size of a row's value. */
  readonly size: number;
}

/** Reads a tree record, without checking it. The root of an empty tree is -1. */
export function readTree(bytes: Buffer, at: number) {
  const root = bytes.readBigUInt64LE(at + 40);
  return {
    flags: u16(bytes, at + 4),
    depth: u16(bytes, at + 6),
    branchPages: readNumber(bytes, at + 8),
    leafPages: readNumber(bytes, at + 16),
    overflowPages: readNumber(bytes, at + 24),
    entries: readNumber(bytes, at + 32),
    root: root === NO_ROOT ? -1 : Number(root),
  };
}

/** Returns the tree if it is consistent, and its ordering flags equal `orderFlags`. */
export function checkedTree(tree: Tree, orderFlags = 0): Tree {
  if ((tree.flags & ORDER_FLAGS) !== orderFlags) fail(`invalid tree flags ${tree.flags}`);
  if (tree.depth > DEPTH_MAX) fail(`invalid tree depth ${tree.depth}`);
  const isEmpty = tree.root < 0;
  if (isEmpty !== (tree.depth === 0) || isEmpty !== (tree.entries === 0)) {
    fail(`inconsistent tree: depth ${tree.depth}, ${tree.entries} rows, root page ${tree.root}`);
  }
  return tree;
}

/** Reads a meta page, without checking it. */
export function readMeta(bytes: Buffer) {
  return {
    kind: u16(bytes, HEADER.kind),
    magic: u32(bytes, META.magic),
    version: u16(bytes, META.version),
    mapBytes: readNumber(bytes, META.map),
    // The page size and the file's flags are in the free list's record.
    pageBytes: u32(bytes, META.free),
    free: readTree(bytes, META.free),
    main: readTree(bytes, META.main),
    lastPage: readNumber(bytes, META.last),
    transaction: readNumber(bytes, META.transaction),
  };
}

/** The current one of the two meta pages, as mdb_pick_meta chooses it. */
export function newerMeta(first: Meta, second: Meta): Meta {
  return first.transaction >= second.transaction ? first : second;
}

/** Checks the fields that identify the format, in the meta page at byte `offset`. */
export function checkFormat({ kind, magic, version, pageBytes }: Meta, offset: number): void {
  if ((kind & META_KIND) === 0 || magic !== MAGIC) {
    throw new DamagedHeader(
      `no LMDB meta page at byte ${offset}: ` +
        `found ${magic.toString(16)}, wanted ${MAGIC.toString(16)}`,
    );
  }
  if (version !== VERSION) {
    throw new DamagedHeader(`unsupported LMDB format ${version}, expected ${VERSION}`);
  }
  const isPower = (pageBytes & (pageBytes - 1)) === 0;
  if (pageBytes < PAGE_BYTES_MIN || pageBytes > PAGE_BYTES_MAX || !isPower) {
    throw new DamagedHeader(`invalid page size ${pageBytes} at byte ${offset + META.free}`);
  }
}

/** Reads meta page number `page`, and checks the fields that `checkFormat` does not. */
export function checkedMeta(bytes: Buffer, page: number, fileBytes: number): Meta {
  const meta = readMeta(bytes);
  const { mapBytes, lastPage, transaction, free } = meta;
  if (meta.kind !== META_KIND) fail(`meta page ${page} has the wrong page type`);
  const isRight =
    (free.flags & ENCRYPTED) === 0 &&
    mapBytes <= NUMBER_MAX &&
    transaction <= NUMBER_MAX &&
    lastPage >= 1 &&
    // Pages that were freed before they were ever written can lie past the end of the file, but
    // LMDB allocates none past the end of its map.
    lastPage <= Math.max(fileBytes, mapBytes) / bytes.length;
  if (!isRight) {
    fail(`invalid meta page ${page}: ${lastPage} pages, ${mapBytes} bytes, txn ${transaction}`);
  }
  checkedTree(free, INTEGER_KEYS);
  checkedTree(meta.main);
  return meta;
}

/** Checks a page's header. No page may be from a later transaction than `newest`. */
export function checkPageHeader(bytes: Buffer, page: number, kind: number, newest: number): void {
  const found = readNumber(bytes, HEADER.page);
  if (found !== page) fail(`page ${page} has page number ${found}`);
  const transaction = readNumber(bytes, HEADER.transaction);
  if (transaction > newest) fail(`page ${page} names future transaction ${transaction}`);
  const flags = u16(bytes, HEADER.kind);
  if (flags !== kind) fail(`page ${page} has type ${flags}, expected ${kind}`);
}

/**
 * Reads all nodes of a branch or leaf page whose header has been checked. Throws DamagedPages
 * unless the nodes exactly fill the used part of the page.
 */
export function readNodes(memory: Buffer, page: number): PageNode[] {
  const count = nodeCount(memory, page);
  if (count < 2 && isBranch(memory)) fail(`branch page ${page} has ${count} children`);
  const nodes: PageNode[] = [];
  let usedBytes = 0;
  for (let index = 0; index < count; index += 1) {
    const node = readNode(memory, page, index);
    const dataBytes = node.flags === NODE_BIG ? OVERFLOW_BYTES : node.size;
    const nodeBytes = NODE_HEADER_BYTES + node.keyEnd - node.keyAt + dataBytes;
    usedBytes += nodeBytes + (nodeBytes % 2);
    nodes.push(node);
  }
  const wanted = memory.length - PAGE_HEADER_BYTES - u16(memory, HEADER.upper);
  if (usedBytes !== wanted) fail(`page ${page}: ${usedBytes} bytes in use, expected ${wanted}`);
  return nodes;
}

export function readNode(memory: Buffer, page: number, index: number): PageNode {
  const at = nodeAt(memory, page, index);
  const size = u32(memory, at + NODE.size);
  const flags = u16(memory, at + NODE.flags);
  const keyBytes = u16(memory, at + NODE.keyBytes);
  const keyAt = at + NODE_HEADER_BYTES;
  const keyEnd = keyAt + keyBytes;
  if (isBranch(memory)) {
    if (keyEnd > memory.length) fail(`page ${page}: node ${index} ends at ${keyEnd}`);
    // In a branch node, the size and flags fields together hold the child's page number.
    const child = size + flags * 0x1_0000_0000;
    return { memory, keyAt, keyEnd, flags: 0, size: 0, page: child, bytes: memory.length };
  }
  const end = keyEnd + (flags === NODE_BIG ? OVERFLOW_BYTES : size);
  if (keyBytes > KEY_BYTES_MAX || keyBytes === 0 || end > memory.length) {
    fail(`page ${page}: row ${index} has ${keyBytes} and ${size} bytes`);
  }
  if (flags > NODE_TREE) fail(`page ${page}: row ${index} has flags ${flags}`);
  if (flags !== NODE_BIG) return { memory, keyAt, keyEnd, flags, size, page: 0, bytes: 0 };
  const first = readNumber(memory, keyEnd);
  return { memory, keyAt, keyEnd, flags, size, page: first, bytes: PAGE_HEADER_BYTES + size };
}

/**
 * Binary search in a page. Returns the index of the child that covers `key` (in a branch), or of
 * the last row at or before `key` (in a leaf). Returns 0 if there is none.
 */
export function searchPage(memory: Buffer, page: number, key: Buffer): number {
  // The first child has no key of its own and covers everything below the second key.
  let low = 1;
  for (let high = nodeCount(memory, page); low < high;) {
    const middle = (low + high) >>> 1;
    const at = nodeAt(memory, page, middle);
    const keyAt = at + NODE_HEADER_BYTES;
    const keyEnd = keyAt + u16(memory, at + NODE.keyBytes);
    if (compareShort(memory, keyAt, keyEnd, key, 0, key.length) <= 0) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

/**
 * Returns the number of overflow pages that hold a large value. Throws DamagedPages if they are too
 * few for the value, or are from a later transaction than `newest`.
 */
export function overflowPagesOf({ memory, keyEnd, size, bytes }: PageNode, newest: number): number {
  const transaction = readNumber(memory, keyEnd + 8);
  const count = readNumber(memory, keyEnd + 16);
  if (transaction > newest) fail(`a value names future transaction ${transaction}`);
  if (bytes > count * memory.length) {
    fail(`a value of ${size} bytes does not match its ${count} pages`);
  }
  return count;
}

/** Checks the page header at the start of `run`, which holds a big row's overflow pages. */
export function checkOverflow(run: Buffer, row: PageNode, newest: number): void {
  checkPageHeader(run, row.page, OVERFLOW, newest);
  const count = overflowPagesOf(row, newest);
  if (u32(run, HEADER.overflowPages) !== count) {
    fail(`page ${row.page} does not start a run of ${count} pages`);
  }
}

export function keyOf({ memory, keyAt, keyEnd }: PageKey): Buffer {
  return memory.subarray(keyAt, keyEnd);
}

/**
 * Returns a row's value without copying it: from `run` if the row has overflow pages, and otherwise
 * from the leaf.
 */
export function valueOf({ memory, keyEnd, size, bytes }: PageNode, run?: Buffer): Buffer {
  return run?.subarray(PAGE_HEADER_BYTES, bytes) ?? memory.subarray(keyEnd, keyEnd + size);
}

function isBranch(memory: Buffer): boolean {
  return memory[HEADER.kind] === BRANCH;
}

function nodeCount(memory: Buffer, page: number): number {
  const lower = u16(memory, HEADER.lower);
  const upper = u16(memory, HEADER.upper);
  const isRight = lower % 2 === 0 && lower <= upper && PAGE_HEADER_BYTES + upper <= memory.length;
  if (!isRight || lower === 0) fail(`page ${page}: invalid free space from ${lower} to ${upper}`);
  return lower / 2;
}

function nodeAt(memory: Buffer, page: number, index: number): number {
  const offset = u16(memory, PAGE_HEADER_BYTES + 2 * index);
  const upper = u16(memory, HEADER.upper);
  const at = PAGE_HEADER_BYTES + offset;
  if (offset < upper || offset % 2 !== 0 || at + NODE_HEADER_BYTES > memory.length) {
    fail(`page ${page}: node ${index} has invalid offset ${offset}`);
  }
  return at;
}

/** Reads a u64. Values above 2^53 are rounded, but still fail every bounds check. */
export function readNumber(bytes: Buffer, at: number): number {
  return u32(bytes, at) + u32(bytes, at + 4) * 0x1_0000_0000;
}

/** Reads a little-endian u16, faster than Buffer's methods. The callers check the bounds. */
function u16(bytes: Buffer, at: number): number {
  return (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
}

function u32(bytes: Buffer, at: number): number {
  return u16(bytes, at) + u16(bytes, at + 2) * 0x1_0000;
}

export function fail(what: string): never {
  throw new DamagedPages(what);
}
