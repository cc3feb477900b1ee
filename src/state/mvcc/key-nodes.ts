/**
 * The nodes of a KeyTree, and the search inside one.
 *
 * Keys are scattered in memory, so reading one costs a cache miss. A node therefore stores a "head"
 * for each key: the four bytes after the prefix that all keys in the node's range share, as a
 * number. Heads are contiguous in a typed array, and a search reads a key only if its head matches.
 *
 * Layout: leaf page = 64 heads i32 | 64 slots i32; branch page = 128 heads i32.
 * Invariant: the separators on both sides of a node share their first `skip` bytes. If either is
 *   missing, `skip` is 0.
 */
import { assert, type Key } from "#base";
import { fourBytesOf, type KeySlots } from "./key-slots.ts";

/** Maximum entries in a leaf. */
export const FANOUT = 64;
const PAGE_WORDS = 2 * FANOUT;
/** Maximum children of a branch. Wide branches mean fewer levels, and so fewer cache misses. */
export const CHILDREN_MAX = PAGE_WORDS;
/**
 * How many node pages are allocated at a time. This can be large, because untouched pages use no
 * physical memory.
 */
const CHUNK_PAGES = 1_024;
/**
 * The sign bit. Four key bytes are compared as one signed integer, and flipping this bit makes
 * those integers sort in byte order.
 */
const SIGN = 0x8000_0000;
/** Value of `skip` while a node's heads (4 cached bytes of each key) are not computed. */
const UNKNOWN = -1;

/** Marks a node's cached count of live keys (`liveBefore`) as unknown. */
export const UNCOUNTED = -1;

/**
 * Allocates the memory of tree nodes. Each node gets a fixed-size part (a page) of a large
 * Int32Array, and the pages of removed nodes are reused.
 */
export class NodePages {
  #words = new Int32Array(0);
  #base = 0;
  readonly #free: Page[] = [];

  take(): Page {
    const free = this.#free.pop();
    if (free !== undefined) return free;
    if (this.#base === this.#words.length) {
      this.#words = new Int32Array(CHUNK_PAGES * PAGE_WORDS);
      this.#base = 0;
    }
    const base = this.#base;
    this.#base += PAGE_WORDS;
    return { words: this.#words, base };
  }

  give(node: Node): void {
    this.#free.push({ words: node.words, base: node.base });
  }
}

interface Page {
  readonly words: Int32Array;
  /** Where the page begins in `words`. */
  readonly base: number;
}

export class Leaf {
  readonly isLeaf = true;
  readonly words: Int32Array;
  readonly base: number;
  /** The number of entries in the node. */
  count = 0;
  /** Length of the prefix that all keys of the node share. A key's head is the next 4 bytes. */
  skip = UNKNOWN;
  live = 0;
  newest = 0;
  liveBefore = UNCOUNTED;
  next: Leaf | undefined = undefined;
  previous: Leaf | undefined = undefined;

  constructor({ words, base }: Page) {
    this.words = words;
    this.base = base;
  }

  slotAt(position: number): number {
    return this.words[this.base + FANOUT + position] as number;
  }
}

export class Branch {
  readonly isLeaf = false;
  readonly words: Int32Array;
  readonly base: number;
  skip = 0;
  separators: Key[];
  children: Node[];
  live = 0;
  newest = 0;
  liveBefore = UNCOUNTED;

  constructor({ words, base }: Page, separators: Key[], children: Node[]) {
    this.words = words;
    this.base = base;
    this.separators = separators;
    this.children = children;
  }
}

export type Node = Leaf | Branch;

/** Returns the key's "head": its 4 bytes at offset `skip`, as a number that sorts like them. */
export function headOf(key: Key, skip: number): number {
  return fourBytesOf(key, skip) ^ SIGN;
}

/** `headOf` for the key in `slot`, without creating a string. */
function slotHead(keys: KeySlots, slot: number, skip: number): number {
  return keys.fourBytes(slot, skip) ^ SIGN;
}

/** Position of `key` in the leaf, or the complement (~) of its insertion point. */
export function searchLeaf(leaf: Leaf, keys: KeySlots, key: Key): number {
  const { words, base, count } = leaf;
  // Fast path for ascending inserts: the key is greater than all others.
  if (leaf.next === undefined && count > 0) {
    if (keys.compare(leaf.slotAt(count - 1), key, leaf.skip) < 0) return ~count;
  }
  const head = headOf(key, leaf.skip);
  let low = 0;
  let high = count;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const other = words[base + middle] as number;
    if (other < head) low = middle + 1;
    else if (other > head) high = middle;
    else {
      const order = keys.compare(words[base + FANOUT + middle] as number, key, leaf.skip);
      if (order === 0) return middle;
      if (order < 0) low = middle + 1;
      else high = middle;
    }
  }
  return ~low;
}

/** Position of the child that `key` belongs to. */
export function searchBranch(branch: Branch, key: Key): number {
  const { words, base, separators } = branch;
  const count = separators.length;
  const head = headOf(key, branch.skip);
  // Fast path for ascending inserts: try the last child first. In the rightmost nodes, the 4 cached
  // bytes of the keys are often equal, which makes a search slow.
  if (head === words[base + count - 1] && (separators[count - 1] as Key) <= key) return count;
  let low = 0;
  let high = count;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const other = words[base + middle] as number;
    if (other < head || (other === head && (separators[middle] as Key) <= key)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Inserts an entry into a leaf that is not full. */
export function insertEntry(leaf: Leaf, keys: KeySlots, position: number, slot: number): void {
  const { words, base, count } = leaf;
  for (let at = base + count; at > base + position; at -= 1) {
    words[at] = words[at - 1] as number;
    words[at + FANOUT] = words[at + FANOUT - 1] as number;
  }
  words[base + FANOUT + position] = slot;
  words[base + position] = slotHead(keys, slot, leaf.skip);
  leaf.count = count + 1;
}

export function removeEntry(leaf: Leaf, position: number): void {
  const { words, base } = leaf;
  leaf.count -= 1;
  for (let at = base + position; at < base + leaf.count; at += 1) {
    words[at] = words[at + 1] as number;
    words[at + FANOUT] = words[at + FANOUT + 1] as number;
  }
}

/** Moves the entries of `from`, starting at `position`, to the end of `to`. */
export function moveEntries(from: Leaf, position: number, to: Leaf): void {
  const source = from.base + position;
  const target = to.base + to.count;
  const moved = from.count - position;
  for (let at = 0; at < moved; at += 1) {
    to.words[target + at] = from.words[source + at] as number;
    to.words[target + FANOUT + at] = from.words[source + FANOUT + at] as number;
  }
  to.skip = to.count === 0 ? from.skip : UNKNOWN;
  to.count += moved;
  from.count = position;
}

/**
 * Appends a key's slot to a leaf. The key bytes that the leaf caches for searching are not filled
 * in, so call `setFences` before the leaf is searched.
 */
export function appendSlot(leaf: Leaf, slot: number): void {
  leaf.words[leaf.base + FANOUT + leaf.count] = slot;
  leaf.count += 1;
}

/** Inserts a separator into a branch that is not full. */
export function insertSeparator(branch: Branch, position: number, separator: Key): void {
  const { words, base, separators } = branch;
  const end = base + separators.length;
  insertAt(separators, position, separator);
  for (let at = end; at > base + position; at -= 1) words[at] = words[at - 1] as number;
  words[base + position] = headOf(separator, branch.skip);
}

/**
 * Recomputes a node's shared prefix and cached key bytes after its key range has changed to [lo,
 * hi). An undefined bound means that the range is open on that side.
 */
export function setFences(node: Node, keys: KeySlots, lo: Key | undefined, hi: Key | undefined) {
  const skip = lo === undefined || hi === undefined ? 0 : sharedBytes(lo, hi);
  if (!node.isLeaf) {
    node.skip = skip;
    refreshBranch(node);
    return;
  }
  // A split rarely lengthens the keys' shared prefix, so the cached key bytes usually stay valid.
  if (node.skip === skip) return;
  node.skip = skip;
  const { words, base, count } = node;
  for (let at = 0; at < count; at += 1) words[base + at] = slotHead(keys, node.slotAt(at), skip);
}

/** Recomputes the cached 4-byte heads of a branch's separator keys. */
export function refreshBranch(branch: Branch): void {
  const { words, base, separators, skip } = branch;
  for (let at = 0; at < separators.length; at += 1) {
    words[base + at] = headOf(separators[at] as Key, skip);
  }
}

/** Checks a node's cached key bytes, given the bounds of its key range; for tests. */
export function verifyHeads(
  node: Node,
  keys: KeySlots,
  lo: Key | undefined,
  hi: Key | undefined,
): void {
  const skip = lo === undefined || hi === undefined ? 0 : sharedBytes(lo, hi);
  assert(node.skip <= skip, "the skipped prefix must be shared by all separators");
  const count = node.isLeaf ? node.count : node.separators.length;
  for (let at = 0; at < count; at += 1) {
    const key = node.isLeaf ? keys.key(node.slotAt(at)) : (node.separators[at] as Key);
    assert(
      node.words[node.base + at] === headOf(key, node.skip),
      "a cached key head must match its key",
    );
  }
}

/** Length of the common prefix of two keys. */
function sharedBytes(one: Key, other: Key): number {
  const end = Math.min(one.length, other.length);
  let at = 0;
  while (at < end && one.charCodeAt(at) === other.charCodeAt(at)) at += 1;
  return at;
}

/** Inserts `item` at `position` without `splice`, which would allocate an array for its result. */
export function insertAt<T>(items: T[], position: number, item: T): void {
  let at = items.length;
  items.push(item);
  for (; at > position; at -= 1) items[at] = items[at - 1] as T;
  items[position] = item;
}
