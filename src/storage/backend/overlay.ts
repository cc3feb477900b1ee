/**
 * The overlay keeps writes in memory until they are durable, so that reads can see them. New writes
 * go into the current `Batch`. A commit seals that batch, which stays readable until the commit has
 * finished.
 *
 * Each operation (operation.ts) is copied into the batch's buffers once, on arrival. A commit reads
 * the same bytes, so sealing copies nothing and causes no long pause.
 */
import { randomInt } from "node:crypto";
import { assert, compareShort, copyShort, NumberList, xxh32 } from "#base";
import { DELETE_MARK, FLAG_APPEND, OPERATION_HEADER_BYTES } from "./operation.ts";
import { CHECKSUM_BYTES, rowChecksum } from "./record-checksum.ts";
import { SEGMENT_BYTES, type Segment, SegmentPool } from "./segment-pool.ts";
import { type AppliedPoint, KEY_BYTES_MAX, type Table, TABLE_NAMES } from "./types.ts";

/** The table whose keys arrive in ascending order. */
export const APPEND_TABLE: Table = "key";

const OFFSET_MASK = SEGMENT_BYTES - 1;

/** Clients choose some keys, such as lease IDs, and must not be able to make them collide. */
const HASH_SEED = randomInt(2 ** 32);

/** A hash of 30 bits, which V8 need not allocate. */
export function hashOf(key: Buffer): number {
  return xxh32(HASH_SEED, key) >>> 2;
}

/**
 * One batch's operations on one table, excluding appended rows. They are found by a hash of their
 * keys, because making a string of each key would cost more than the rest of an operation.
 */
class TableBatch {
  /** The location of the last operation on each key, in the order of the first operations. */
  readonly locations: number[] = [];
  readonly #batch: Batch;
  /** Maps a key's hash, or the next unused number above it, to its position in `locations`. */
  readonly #positions = new Map<number, number>();
  readonly #sorted: number[] = [];

  constructor(batch: Batch) {
    this.#batch = batch;
  }

  get(key: Buffer): number | undefined {
    const position = this.#positions.get(this.#slotOf(key));
    return position === undefined ? undefined : this.locations[position];
  }

  set(key: Buffer, location: number): void {
    const position = this.#positions.getOrInsert(this.#slotOf(key), this.locations.length);
    this.locations[position] = location;
  }

  /** The positions in `locations`, in the order of their keys. */
  sorted(): readonly number[] {
    const { locations } = this;
    const sorted = this.#sorted;
    if (sorted.length === locations.length) return sorted;
    while (sorted.length < locations.length) sorted.push(sorted.length);
    return sorted.sort((a, b) =>
      this.#batch.compareAt(locations[a] as number, locations[b] as number),
    );
  }

  #slotOf(key: Buffer): number {
    for (let slot = hashOf(key); ; slot += 1) {
      const position = this.#positions.get(slot);
      if (position === undefined) return slot;
      if (this.#batch.compare(this.locations[position] as number, key) === 0) return slot;
    }
  }
}

/** Locations of operations, in the order of their keys. */
type Locations = Pick<NumberList, "length" | "at">;

export class Batch {
  readonly segments: Segment[] = [];
  readonly tables = new Map<Table, TableBatch>();
  /**
   * Locations of the rows appended to APPEND_TABLE, which are most writes. Their keys ascend, so
   * binary search finds them without a map entry.
   */
  readonly appended = new NumberList();
  operations = 0;
  bytes = 0;
  applied: AppliedPoint = { index: 0, term: 0 };
  readonly #pool: SegmentPool;
  #segment: Segment | undefined;

  constructor(pool: SegmentPool) {
    this.#pool = pool;
  }

  /**
   * Adds a put, or a delete if `value` is undefined. An appended row's key must be greater than all
   * earlier ones. Returns the checksum of the copied row, or 0 for a delete.
   */
  add(table: Table, key: Buffer, value: Buffer | undefined, isAppended: boolean): number {
    const valueBytes = value === undefined ? 0 : value.length;
    const size = OPERATION_HEADER_BYTES + key.length + valueBytes + CHECKSUM_BYTES;
    let segment = this.#segment;
    if (segment === undefined || segment.used + size > segment.bytes.length) {
      segment = this.#grow(size);
    }
    const bytes = segment.bytes;
    const start = segment.used;
    bytes.writeUInt32LE(value === undefined ? DELETE_MARK : valueBytes, start);
    bytes.writeUInt16LE(key.length, start + 4);
    bytes[start + 6] = TABLE_NAMES.indexOf(table);
    bytes[start + 7] = isAppended ? FLAG_APPEND : 0;
    const keyAt = start + OPERATION_HEADER_BYTES;
    const valueAt = keyAt + key.length;
    copyShort(key, bytes, keyAt);
    let checksum = 0;
    if (value !== undefined) {
      bytes.set(value, valueAt);
      checksum = rowChecksum(bytes, keyAt, valueAt, valueAt + valueBytes);
      bytes.writeUInt32LE(checksum, valueAt + valueBytes);
    }
    segment.used = start + size;
    this.operations += 1;
    this.bytes += size;
    const location = (this.segments.length - 1) * SEGMENT_BYTES + start;
    if (isAppended) this.appended.push(location);
    else this.#tableOf(table).set(key, location);
    return checksum;
  }

  /** A copy of the value of the operation at `location`; undefined if it is a delete. */
  read(location: number): Buffer | undefined {
    const bytes = this.#bytesAt(location);
    const start = location & OFFSET_MASK;
    const valueBytes = bytes.readUInt32LE(start);
    if (valueBytes === DELETE_MARK) return undefined;
    const at = start + OPERATION_HEADER_BYTES + bytes.readUInt16LE(start + 4);
    const value = Buffer.allocUnsafe(valueBytes);
    bytes.copy(value, 0, at, at + valueBytes);
    return value;
  }

  /** The value size of the operation at `location`; undefined if it is a delete. */
  sizeAt(location: number): number | undefined {
    const valueBytes = this.#bytesAt(location).readUInt32LE(location & OFFSET_MASK);
    return valueBytes === DELETE_MARK ? undefined : valueBytes;
  }

  /** A view of the key of the operation at `location`. */
  keyAt(location: number): Buffer {
    const bytes = this.#bytesAt(location);
    const start = location & OFFSET_MASK;
    const at = start + OPERATION_HEADER_BYTES;
    return bytes.subarray(at, at + bytes.readUInt16LE(start + 4));
  }

  /** The location of an appended row; undefined when there is none. */
  findAppended(key: Buffer): number | undefined {
    const { appended } = this;
    const count = appended.length;
    // Fast path: nearly all lookups are for keys older than the whole batch.
    if (count === 0 || this.compare(appended.at(0), key) > 0) return undefined;
    const position = this.search(appended, key);
    if (position === count || this.compare(appended.at(position), key) !== 0) return undefined;
    return appended.at(position);
  }

  /** The position in `sorted` of the first key >= `key`. */
  search(sorted: Locations, key: Buffer): number {
    let low = 0;
    let high = sorted.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.compare(sorted.at(middle), key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Buffers that hold the operations in order. No operation spans two buffers. */
  get parts(): Buffer[] {
    return this.segments.map(({ bytes, used }) => bytes.subarray(0, used));
  }

  /** Returns the segments to the pool. The batch must not be read afterwards. */
  recycle(): void {
    for (const segment of this.segments) this.#pool.give(segment);
    this.segments.length = 0;
    this.appended.clear();
    this.tables.clear();
  }

  #tableOf(table: Table): TableBatch {
    let tableBatch = this.tables.get(table);
    if (tableBatch === undefined) {
      tableBatch = new TableBatch(this);
      this.tables.set(table, tableBatch);
    }
    return tableBatch;
  }

  #bytesAt(location: number): Buffer {
    return (this.segments[Math.floor(location / SEGMENT_BYTES)] as Segment).bytes;
  }

  /** Compares the key at a location with `key`: negative, zero or positive. */
  compare(location: number, key: Buffer): number {
    const bytes = this.#bytesAt(location);
    const start = location & OFFSET_MASK;
    const at = start + OPERATION_HEADER_BYTES;
    return compareShort(bytes, at, at + bytes.readUInt16LE(start + 4), key, 0, key.length);
  }

  /** Like `compare`, for the keys at two locations. */
  compareAt(one: number, other: number): number {
    const [a, b] = [this.#bytesAt(one), this.#bytesAt(other)];
    const aAt = (one & OFFSET_MASK) + OPERATION_HEADER_BYTES;
    const bAt = (other & OFFSET_MASK) + OPERATION_HEADER_BYTES;
    const aEnd = aAt + a.readUInt16LE((one & OFFSET_MASK) + 4);
    return compareShort(a, aAt, aEnd, b, bAt, bAt + b.readUInt16LE((other & OFFSET_MASK) + 4));
  }

  #grow(size: number): Segment {
    const segment = this.#pool.take(size);
    this.segments.push(segment);
    this.#segment = segment;
    return segment;
  }
}

/** Writes not yet durable: the open batch, and the batches being committed, oldest first. */
export class Overlay {
  readonly #pool = new SegmentPool();
  readonly sealed: Batch[] = [];
  current = new Batch(this.#pool);
  readonly #lastKey = Buffer.alloc(KEY_BYTES_MAX);
  #lastKeyBytes = 0;

  get bytes(): number {
    let sum = this.current.bytes;
    for (const batch of this.sealed) sum += batch.bytes;
    return sum;
  }

  put(table: Table, key: Buffer, value: Buffer): number {
    const isAppended = table === APPEND_TABLE && this.#isAppended(key);
    return this.current.add(table, key, value, isAppended);
  }

  delete(table: Table, key: Buffer): void {
    this.current.add(table, key, undefined, false);
  }

  /** Records the highest key of APPEND_TABLE in the store. Only higher keys can be appended. */
  setLastKey(key: Buffer): void {
    copyShort(key, this.#lastKey, 0);
    this.#lastKeyBytes = key.length;
  }

  /**
   * Looks up a key's pending write: its value, null for a delete, or undefined if there is none.
   */
  get(table: Table, key: Buffer): Buffer | null | undefined {
    return this.#find(table, key, valueIn);
  }

  /** Like `get`, for the size of the value, which is not copied. */
  sizeOf(table: Table, key: Buffer): number | null | undefined {
    return this.#find(table, key, sizeIn);
  }

  /** Whether all rows of APPEND_TABLE from `key` on are in the overlay. */
  holdsFrom(key: Buffer): boolean {
    const oldest = [...this.sealed, this.current].find(({ appended }) => appended.length > 0);
    return oldest !== undefined && oldest.compare(oldest.appended.at(0), key) <= 0;
  }

  #find<T>(
    table: Table,
    key: Buffer,
    take: (batch: Batch, location: number) => T | undefined,
  ): T | null | undefined {
    for (let at = this.sealed.length; at >= 0; at -= 1) {
      const batch = at === this.sealed.length ? this.current : (this.sealed[at] as Batch);
      let location = batch.tables.get(table)?.get(key);
      if (location === undefined && table === APPEND_TABLE) location = batch.findAppended(key);
      if (location !== undefined) return take(batch, location) ?? null;
    }
    return undefined;
  }

  /** Returns whether `key` can be appended, and keeps track of the highest key. */
  #isAppended(key: Buffer): boolean {
    if (compareShort(this.#lastKey, 0, this.#lastKeyBytes, key, 0, key.length) >= 0) return false;
    this.setLastKey(key);
    // An earlier delete of this key in the same batch would hide the appended row.
    return this.current.tables.get(APPEND_TABLE)?.get(key) === undefined;
  }

  seal(applied: AppliedPoint): Batch {
    const batch = this.current;
    batch.applied = applied;
    this.sealed.push(batch);
    this.current = new Batch(this.#pool);
    return batch;
  }

  /** Drops the oldest sealed batch, once it is durable and readable from LMDB. */
  dropOldest(): void {
    const batch = this.sealed.shift();
    assert(batch !== undefined, "there is no sealed batch to drop");
    batch.recycle();
  }

  /** Cursors over the operations on `table` with lo <= key, newest first. */
  cursors(table: Table, lo: Buffer): OverlayCursor[] {
    const cursors: OverlayCursor[] = [];
    for (let at = this.sealed.length; at >= 0; at -= 1) {
      const batch = at === this.sealed.length ? this.current : (this.sealed[at] as Batch);
      const others = batch.tables.get(table);
      if (others !== undefined) {
        const sorted = others.sorted();
        const at = (position: number): number =>
          others.locations[sorted[position] as number] as number;
        cursors.push(new OverlayCursor(batch, { length: sorted.length, at }, lo));
      }
      if (table === APPEND_TABLE) cursors.push(new OverlayCursor(batch, batch.appended, lo));
    }
    return cursors.filter((cursor) => cursor.key !== undefined);
  }
}

function valueIn(batch: Batch, location: number): Buffer | undefined {
  return batch.read(location);
}

function sizeIn(batch: Batch, location: number): number | undefined {
  return batch.sizeAt(location);
}

/** Iterates over a batch's operations in key order. */
export class OverlayCursor {
  /** A view of the current operation's key; undefined at the end. */
  key: Buffer | undefined;
  readonly #batch: Batch;
  readonly #locations: Locations;
  #at: number;

  constructor(batch: Batch, locations: Locations, lo: Buffer) {
    this.#batch = batch;
    this.#locations = locations;
    this.#at = batch.search(locations, lo) - 1;
    this.advance();
  }

  /** The current operation's value; undefined for a delete. */
  value(): Buffer | undefined {
    return this.#batch.read(this.#locations.at(this.#at));
  }

  advance(): void {
    this.#at += 1;
    const isAtEnd = this.#at >= this.#locations.length;
    this.key = isAtEnd ? undefined : this.#batch.keyAt(this.#locations.at(this.#at));
  }
}
