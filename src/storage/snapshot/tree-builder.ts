/**
 * Builds one B+tree of a bbolt file from sorted rows, bottom up.
 *
 * A page is emitted as soon as it is full, and its first key is added to its parent. Page IDs are
 * therefore assigned in file order, a child's ID is known before its parent is written, and only
 * one page per level is in memory, whatever the number of rows.
 *
 * A leaf is a run of several pages, filled completely: with single pages, three 1 KiB rows would
 * leave a quarter of each unused, and a snapshot transfers unused space too. A larger row gets a
 * longer run. A branch has at least two children (the last of a level may have one), so each level
 * is smaller than the one below, however long the keys are.
 */
import { assert, compareShort, copyShort } from "#base";
import {
  ELEMENT_BYTES,
  ELEMENTS_MAX,
  KEY_BYTES_MAX,
  LEAF_RUN_BYTES,
  PAGE_BYTES,
  PAGE_HEADER_BYTES,
  putU64,
} from "./bbolt-format.ts";

/** Whether the page must be emitted before an element of `added` bytes is added. */
function isFull(isLeaf: boolean, bytes: number, count: number, added: number): boolean {
  if (count < (isLeaf ? 1 : 2)) return false;
  return bytes + added > (isLeaf ? LEAF_RUN_BYTES : PAGE_BYTES) || count === ELEMENTS_MAX;
}

export function pagesOf(bytes: number): number {
  return Math.ceil(bytes / PAGE_BYTES);
}

interface CountedPage {
  bytes: number;
  count: number;
  firstKeyBytes: number;
}

/** Counts the pages that a tree takes from the lengths of its keys and values alone. */
export class TreeCounter {
  readonly #take: (pages: number) => number;
  readonly #levels: CountedPage[] = [{ bytes: PAGE_HEADER_BYTES, count: 0, firstKeyBytes: 0 }];
  rowCount = 0;

  /** `take` allocates `pages` consecutive pages and returns the ID of the first. */
  constructor(take: (pages: number) => number) {
    this.#take = take;
  }

  add(keyBytes: number, valueBytes: number): void {
    this.rowCount += 1;
    this.#put(0, keyBytes, ELEMENT_BYTES + keyBytes + valueBytes);
  }

  /** Counts the remaining pages, and returns the ID of the tree's root page. */
  finish(): number {
    for (let level = 0; ; level += 1) {
      const page = this.#levels[level] as CountedPage;
      if (level === this.#levels.length - 1) return this.#take(pagesOf(page.bytes));
      if (page.count > 0) this.#emit(level);
    }
  }

  #put(level: number, keyBytes: number, added: number): void {
    if (level === this.#levels.length) {
      this.#levels.push({ bytes: PAGE_HEADER_BYTES, count: 0, firstKeyBytes: 0 });
    }
    const page = this.#levels[level] as CountedPage;
    if (isFull(level === 0, page.bytes, page.count, added)) this.#emit(level);
    if (page.count === 0) page.firstKeyBytes = keyBytes;
    page.count += 1;
    page.bytes += added;
  }

  #emit(level: number): void {
    const page = this.#levels[level] as CountedPage;
    this.#take(pagesOf(page.bytes));
    page.bytes = PAGE_HEADER_BYTES;
    page.count = 0;
    this.#put(level + 1, page.firstKeyBytes, ELEMENT_BYTES + page.firstKeyBytes);
  }
}

/**
 * A bbolt page under construction. Its fixed-size elements and its keys and values are in separate
 * buffers until it is written. The draft is then reused, so a PageSink must not keep it.
 */
export class PageDraft {
  readonly isLeaf: boolean;
  /** The elements: positions are relative to the beginning of `data` until the page is written. */
  elements: Buffer = Buffer.alloc(64 * ELEMENT_BYTES);
  /** Keys and values, in the order of the elements. */
  data: Buffer = Buffer.alloc(PAGE_BYTES);
  count = 0;
  dataBytes = 0;
  firstKey: Buffer = Buffer.alloc(0);

  constructor(isLeaf: boolean) {
    this.isLeaf = isLeaf;
  }

  get bytes(): number {
    return PAGE_HEADER_BYTES + this.count * ELEMENT_BYTES + this.dataBytes;
  }

  get pages(): number {
    return pagesOf(this.bytes);
  }

  clear(): void {
    this.count = 0;
    this.dataBytes = 0;
    // Release the large buffer that an oversized row needed.
    if (this.data.length > 4 * LEAF_RUN_BYTES) this.data = Buffer.alloc(LEAF_RUN_BYTES);
  }

  addRow(key: Buffer, value: Uint8Array, valueBytes: number): void {
    const at = this.#place(key, valueBytes);
    const end = this.dataBytes;
    this.data.set(valueBytes === value.length ? value : value.subarray(0, valueBytes), end);
    this.dataBytes = end + valueBytes;
    this.elements.writeUInt32LE(end - key.length, at + 4);
    this.elements.writeUInt32LE(key.length, at + 8);
    this.elements.writeUInt32LE(valueBytes, at + 12);
  }

  addChild(key: Buffer, page: number): void {
    const at = this.#place(key, 0);
    this.elements.writeUInt32LE(this.dataBytes - key.length, at);
    this.elements.writeUInt32LE(key.length, at + 4);
    putU64(this.elements, at + 8, page);
  }

  /** Reserves space for an element, copies its key and returns the element's offset. */
  #place(key: Buffer, valueBytes: number): number {
    const at = this.count * ELEMENT_BYTES;
    if (at === this.elements.length) this.elements = grown(this.elements, 2 * at);
    const wanted = this.dataBytes + key.length + valueBytes;
    if (wanted > this.data.length) this.data = grown(this.data, wanted + wanted / 4);
    if (this.count === 0) this.firstKey = Buffer.from(key);
    this.count += 1;
    copyShort(key, this.data, this.dataBytes);
    this.dataBytes += key.length;
    return at;
  }
}

/** Writes a page and returns its ID. */
export type PageSink = (page: PageDraft) => number;

export class TreeBuilder {
  readonly #sink: PageSink;
  /** The page being filled at each level, leaves first. */
  readonly #levels: PageDraft[] = [new PageDraft(true)];
  readonly #newest = Buffer.alloc(KEY_BYTES_MAX);
  #newestBytes = 0;
  rowCount = 0;

  constructor(sink: PageSink) {
    this.#sink = sink;
  }

  /** Copies in the next row. Throws if its key is out of order, empty or too long for bbolt. */
  add(key: Buffer, value: Uint8Array, valueBytes = value.length): void {
    if (key.length === 0 || key.length > KEY_BYTES_MAX) {
      throw new Error(`a bbolt key has 1 to ${KEY_BYTES_MAX} bytes, this one ${key.length}`);
    }
    if (compareShort(key, 0, key.length, this.#newest, 0, this.#newestBytes) <= 0) {
      const before = this.#newest.toString("hex", 0, this.#newestBytes);
      throw new Error(`row ${key.toString("hex")} comes after row ${before}`);
    }
    copyShort(key, this.#newest, 0);
    this.#newestBytes = key.length;
    this.rowCount += 1;
    const leaf = this.#levels[0] as PageDraft;
    const added = ELEMENT_BYTES + key.length + valueBytes;
    if (isFull(true, leaf.bytes, leaf.count, added)) this.#emit(0);
    leaf.addRow(key, value, valueBytes);
  }

  /** Emits the remaining pages and returns the root's ID. */
  finish(): number {
    for (let level = 0; ; level += 1) {
      const page = this.#levels[level] as PageDraft;
      if (level === this.#levels.length - 1) return this.#sink(page);
      if (page.count > 0) this.#emit(level);
    }
  }

  /** Emits the current page of `level` and adds its first key to the level above. */
  #emit(level: number): void {
    const page = this.#levels[level] as PageDraft;
    assert(page.count > 0, "a child page must not be empty");
    const id = this.#sink(page);
    const key = page.firstKey;
    page.clear();
    if (level + 1 === this.#levels.length) this.#levels.push(new PageDraft(false));
    const parent = this.#levels[level + 1] as PageDraft;
    if (isFull(false, parent.bytes, parent.count, ELEMENT_BYTES + key.length)) {
      this.#emit(level + 1);
    }
    parent.addChild(key, id);
  }
}

function grown(bytes: Buffer, count: number): Buffer {
  const larger = Buffer.alloc(Math.ceil(count));
  bytes.copy(larger);
  return larger;
}
