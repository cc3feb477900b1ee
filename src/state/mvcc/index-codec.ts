/**
 * Serializes the key index for checkpoint files, in slices of any size. Keys are copied as bytes,
 * because creating a string for each would dominate the cost.
 *
 * Layout: per key, in key order: key bytes | main | version (0 = tombstone) | main - create (not
 *   for tombstones) | sub * 4 + 2 if leased + 1 if there are older revisions | lease; then the
 *   older revisions, newest first: 1 + decrease of main | sub * 2 + 1 for a tombstone; 0 ends them.
 *   Numbers are varints. A slice may end between any two revisions.
 */
import { ByteReader, type ByteWriter, compareShort, type Key, MalformedError } from "#base";
import type { KeyIndex } from "./key-index.ts";
import type { KeyTreeLoader } from "./key-tree.ts";

const LEASED = 2;
const HAS_OLDER = 1;

/**
 * Serializes the key index in steps. The index may change between `write` calls, because those
 * changes are replayed from the store's records when the checkpoint is loaded.
 */
export class IndexEncoder {
  readonly #index: KeyIndex;
  #after: Key | undefined;
  /** The next older revision of the key written last; 0 = none. */
  #node = 0;
  #nodeMain = 0;
  #isListOpen = false;
  keys = 0;

  constructor(index: KeyIndex) {
    this.#index = index;
  }

  /** Encodes about `max` revisions into `writer`. Returns whether any remain. */
  write(writer: ByteWriter, max: number): boolean {
    let budget = this.#writeOlder(writer, max);
    if (budget === 0) return true;
    this.#after = this.#index.visitAfter(this.#after, budget, (slot) => {
      this.#writeEntry(writer, slot);
      budget = this.#writeOlder(writer, budget - 1);
      return budget > 0;
    });
    return this.#after !== undefined;
  }

  #writeEntry(writer: ByteWriter, slot: number): void {
    const { slots } = this.#index;
    const main = slots.main(slot);
    const version = slots.version(slot);
    const lease = slots.lease(slot);
    const isLeased = lease !== 0n;
    this.keys += 1;
    this.#node = slots.older(slot);
    this.#nodeMain = main;
    this.#isListOpen = this.#node !== 0;
    slots.writeKey(slot, writer);
    writer.uint(main);
    writer.uint(version);
    if (version !== 0) writer.uint(main - slots.create(slot));
    writer.uint(slots.sub(slot) * 4 + (isLeased ? LEASED : 0) + (this.#isListOpen ? HAS_OLDER : 0));
    if (isLeased) writer.big(lease);
  }

  #writeOlder(writer: ByteWriter, max: number): number {
    if (!this.#isListOpen) return max;
    const { history } = this.#index;
    let budget = max;
    for (; this.#node !== 0 && budget > 0; budget -= 1) {
      const main = history.main(this.#node);
      writer.uint(1 + this.#nodeMain - main);
      writer.uint(history.sub(this.#node) * 2 + (history.isTombstone(this.#node) ? 1 : 0));
      this.#nodeMain = main;
      this.#node = history.older(this.#node);
    }
    if (this.#node === 0) {
      writer.uint(0);
      this.#isListOpen = false;
    }
    return budget;
  }
}

/** Rebuilds the key index from IndexEncoder's output. Throws MalformedError on invalid input. */
export class IndexDecoder {
  readonly #index: KeyIndex;
  readonly #loader: KeyTreeLoader;
  #isListOpen = false;
  #nodeMain = 0;
  /**
   * The current key's older revisions, newest first. Each takes two numbers: the main revision, and
   * the sub-revision with the tombstone bit.
   */
  #older: number[] = [];
  /** The key decoded last: its address in KeySlots, and its position in the input block. */
  #slot = 0;
  #lastBlock: Buffer | undefined;
  #lastLo = 0;
  #lastHi = 0;
  keys = 0;

  /** Fills `index`, which is empty. */
  constructor(index: KeyIndex) {
    this.#index = index;
    this.#loader = index.loader();
  }

  /**
   * Decodes a block into the index. The block must not end in the middle of a revision, and the
   * caller must not modify it afterwards.
   */
  read(block: Buffer): void {
    const reader = new ByteReader(block);
    while (reader.pos < reader.end) {
      if (this.#isListOpen) this.#readOlder(reader);
      else this.#readEntry(reader);
    }
  }

  /** Call after the last block. */
  finish(): void {
    if (this.#isListOpen) throw new MalformedError("the revision list of a key is truncated", 0);
    this.#loader.finish();
  }

  #readEntry(reader: ByteReader): void {
    const start = reader.pos;
    const slot = this.#readKey(reader);
    const main = reader.uint();
    const version = reader.uint();
    const create = version === 0 ? 0 : main - reader.uint();
    const flags = reader.uint();
    if (main < 1 || create < 0) throw new MalformedError("invalid revision", start);
    const { slots } = this.#index;
    slots.set(slot, main, Math.floor(flags / 4), create, version);
    if ((flags & LEASED) !== 0) slots.setLease(slot, reader.bigInt());
    this.#loader.add(slot, main);
    this.#slot = slot;
    this.keys += 1;
    this.#isListOpen = (flags & HAS_OLDER) !== 0;
    this.#nodeMain = main;
  }

  /** Reads a key into a new slot, and returns the slot. */
  #readKey(reader: ByteReader): number {
    const length = reader.length();
    const { buffer, pos: lo } = reader;
    const hi = lo + length;
    const last = this.#lastBlock;
    if (last !== undefined && compareShort(last, this.#lastLo, this.#lastHi, buffer, lo, hi) >= 0) {
      throw new MalformedError("keys are out of order", lo);
    }
    this.#lastBlock = buffer;
    this.#lastLo = lo;
    this.#lastHi = hi;
    reader.pos = hi;
    return this.#index.slots.allocateFrom(buffer, lo, hi);
  }

  #readOlder(reader: ByteReader): void {
    const older = this.#older;
    while (reader.pos < reader.end) {
      const start = reader.pos;
      const step = reader.uint();
      if (step === 0) return this.#closeList();
      this.#nodeMain -= step - 1;
      if (this.#nodeMain < 1) throw new MalformedError("invalid revision", start);
      older.push(this.#nodeMain, reader.uint());
    }
  }

  #closeList(): void {
    const { history, slots } = this.#index;
    const older = this.#older;
    let head = 0;
    for (let at = older.length - 2; at >= 0; at -= 2) {
      const sub = older[at + 1] as number;
      head = history.push(head, older[at] as number, sub >>> 1, (sub & 1) === 1);
    }
    slots.setOlder(this.#slot, head);
    this.#older = [];
    this.#isListOpen = false;
  }
}
