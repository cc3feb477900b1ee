/**
 * Stores each key and its metadata in one contiguous "run" of typed memory, so a lookup touches one
 * place and the garbage collector has nothing to trace.
 *
 * Most keys are written once and have no lease: their run holds only the creating revision and the
 * key. Other keys also have a second run, the "rest", for the remaining fields.
 *
 * Layout: main revision 53 bits, or the address of the rest 32 bits | key length 10 bits | 1 if
 *   there is a rest; then the key, padded to 8 bytes. A rest is main revision f64 | create revision
 *   f64 | version f64 | lease u32 | unused u32 | sub u32 | older u32. Version 0 = the newest
 *   revision is a tombstone. `lease` is a node in LeaseLists, `older` a list in RevisionHistory. A
 *   slot is the address of a run, in units of 8 bytes.
 * Limits: a released run is reused only for the same size. A long key is stored in LongKeys, and
 *   its run holds the handle (f64) instead of the key.
 */
import { assert, type ByteWriter, compareKeys, compareShort, type Key, NumberList } from "#base";
import { LeaseLists } from "./lease-lists.ts";
import { cellBytes, LongKeys } from "./long-keys.ts";

const CHUNK_BITS = 17;
const CHUNK_UNITS = 1 << CHUNK_BITS;
const CHUNK_MASK = CHUNK_UNITS - 1;
/**
 * Bit fields of the second 32-bit word in a key's header: the revision's upper bits, the key
 * length, and HAS_REST, which is set if the key has a second record with more fields.
 */
const MAIN_MASK = (1 << 21) - 1;
const LENGTH_SHIFT = 21;
const LENGTH_MASK = (1 << 10) - 1;
const HAS_REST = 1 << 31;
const HIGH = 2 ** 32;
/** Size of the header that precedes the key in a slot. */
const HEAD_BYTES = 8;
const INLINE_BYTES_MAX = 1_000;
/** Length value that marks a key stored in `#long`. */
const LONG = LENGTH_MASK;
/** Where a long key's slot holds the key's handle in LongKeys. */
const HANDLE = 1;
/** Offsets of a key's extra fields: CREATE and VERSION in 8-byte units, others in 4-byte units. */
const CREATE = 1;
const VERSION = 2;
const LEASE = 6;
const SUB = 8;
const OLDER = 9;
const REST_UNITS = 5;
/** Slot numbers are stored as signed 32-bit integers, which limits the number of chunks. */
const CHUNKS_MAX = 2 ** (31 - CHUNK_BITS);

interface Chunk {
  readonly floats: Float64Array;
  readonly words: Int32Array;
  readonly bytes: Buffer;
}

export class KeySlots {
  /** Lists the keys that are attached to each lease. `setLease` keeps it up to date. */
  readonly leases = new LeaseLists();
  readonly #chunks: Chunk[] = [];
  /** The offset of the unused space in the last chunk, in 8-byte units. */
  #unused = CHUNK_UNITS;
  /** Free lists of released memory, indexed by size in 8-byte units. */
  readonly #free: (NumberList | undefined)[] = [];
  readonly #long = new LongKeys();
  #usedUnits = 0;

  /** The memory that the stored keys use, excluding freed space that awaits reuse. */
  get usedBytes(): number {
    return 8 * this.#usedUnits + this.#long.usedBytes + this.leases.usedBytes;
  }

  keyBytes(slot: number): number {
    const length = lengthIn(this.#word(slot, 1));
    return length === LONG ? this.#longKey(slot).length : length;
  }

  /** The bytes that a slot adds to `usedBytes`, not counting its entry in a lease's list. */
  bytesOf(slot: number): number {
    const length = lengthIn(this.#word(slot, 1));
    const units = unitsOf(length) + (this.#rest(slot) < 0 ? 0 : REST_UNITS);
    return 8 * units + (length === LONG ? cellBytes(this.#longKey(slot).length) : 0);
  }

  allocate(key: Key): number {
    const isLong = key.length > INLINE_BYTES_MAX;
    const slot = isLong ? this.#takeLongSlot(key.length) : this.#takeSlot(key.length);
    if (isLong) write(key, this.#longKey(slot), 0);
    else write(key, this.#chunk(slot).bytes, keyStart(slot));
    return slot;
  }

  /** Like `allocate`, for the key in `source[lo, hi)`, without making a string of it. */
  allocateFrom(source: Buffer, lo: number, hi: number): number {
    if (hi - lo > INLINE_BYTES_MAX) return this.allocate(source.latin1Slice(lo, hi));
    const slot = this.#takeSlot(hi - lo);
    const { bytes } = this.#chunk(slot);
    const shift = keyStart(slot) - lo;
    for (let at = lo; at < hi; at += 1) bytes[at + shift] = source[at] as number;
    return slot;
  }

  release(slot: number): void {
    this.setLease(slot, 0n);
    const { words } = this.#chunk(slot);
    const at = slot & CHUNK_MASK;
    const head = words[2 * at + 1] as number;
    const length = lengthIn(head);
    if (head < 0) this.#freeRun(words[2 * at] as number, REST_UNITS);
    // Clear the header, so that a stale reference to the slot finds no revision.
    words[2 * at] = 0;
    words[2 * at + 1] = 0;
    if (length === LONG) this.#long.release(this.#float(slot, HANDLE));
    this.#freeRun(slot, unitsOf(length));
  }

  set(slot: number, main: number, sub: number, create: number, version: number): void {
    const isFirst = sub === 0 && create === main && version === 1;
    const rest = isFirst ? this.#rest(slot) : this.#ensureRest(slot);
    if (rest < 0) {
      const { words } = this.#chunk(slot);
      const at = 2 * (slot & CHUNK_MASK);
      words[at] = main | 0;
      words[at + 1] = ((words[at + 1] as number) & ~MAIN_MASK) | (main / HIGH);
      return;
    }
    const { floats, words } = this.#chunk(rest);
    const at = rest & CHUNK_MASK;
    floats[at] = main;
    floats[at + CREATE] = create;
    floats[at + VERSION] = version;
    words[2 * at + SUB] = sub;
  }

  key(slot: number): Key {
    const { words, bytes } = this.#chunk(slot);
    const at = slot & CHUNK_MASK;
    const length = lengthIn(words[2 * at + 1] as number);
    if (length === LONG) return this.#longKey(slot).toString("latin1");
    return bytes.latin1Slice(keyStart(slot), keyStart(slot) + length);
  }

  /** Like `writer.latin1` of the slot's key, without making a string of it. */
  writeKey(slot: number, writer: ByteWriter): void {
    const { words, bytes } = this.#chunk(slot);
    const length = lengthIn(words[2 * (slot & CHUNK_MASK) + 1] as number);
    if (length === LONG) return writer.latin1(this.key(slot));
    writer.uint(length);
    const start = keyStart(slot);
    writer.ensure(length);
    const { buffer, length: end } = writer;
    for (let at = 0; at < length; at += 1) buffer[end + at] = bytes[start + at] as number;
    writer.length += length;
  }

  /** Compares the slot's key with `key`, skipping `shared` bytes that are known to be equal. */
  compare(slot: number, key: Key, shared: number): number {
    const { words, bytes } = this.#chunk(slot);
    const at = slot & CHUNK_MASK;
    const length = lengthIn(words[2 * at + 1] as number);
    if (length === LONG) return compareKeys(this.key(slot), key);
    const start = keyStart(slot);
    const end = Math.min(length, key.length);
    for (let index = shared; index < end; index += 1) {
      const difference = (bytes[start + index] as number) - key.charCodeAt(index);
      if (difference !== 0) return difference;
    }
    return length - key.length;
  }

  /** Compares the keys of two slots. Negative if the first sorts first, and 0 if they are equal. */
  compareSlots(one: number, other: number): number {
    const first = this.#chunk(one);
    const second = this.#chunk(other);
    const firstLength = lengthIn(first.words[2 * (one & CHUNK_MASK) + 1] as number);
    const secondLength = lengthIn(second.words[2 * (other & CHUNK_MASK) + 1] as number);
    if (firstLength === LONG && secondLength === LONG) {
      return this.#longKey(one).compare(this.#longKey(other));
    }
    if (firstLength === LONG || secondLength === LONG)
      return compareKeys(this.key(one), this.key(other));
    const a = keyStart(one);
    const b = keyStart(other);
    return compareShort(first.bytes, a, a + firstLength, second.bytes, b, b + secondLength);
  }

  /** Like `fourBytesOf`, for the slot's key. */
  fourBytes(slot: number, skip: number): number {
    const { words, bytes } = this.#chunk(slot);
    const at = slot & CHUNK_MASK;
    const length = lengthIn(words[2 * at + 1] as number);
    if (length === LONG)
      return fourBytesOf(this.#longKey(slot).toString("latin1", skip, skip + 4), 0);
    const start = keyStart(slot);
    let four = 0;
    for (let index = skip; index < skip + 4; index += 1) {
      four = (four << 8) | (index < length ? (bytes[start + index] as number) : 0);
    }
    return four;
  }

  main(slot: number): number {
    const { words } = this.#chunk(slot);
    const at = 2 * (slot & CHUNK_MASK);
    const head = words[at + 1] as number;
    if (head < 0) return this.#float(words[at] as number, 0);
    return (head & MAIN_MASK) * HIGH + ((words[at] as number) >>> 0);
  }

  create(slot: number): number {
    const rest = this.#rest(slot);
    return rest < 0 ? this.main(slot) : this.#float(rest, CREATE);
  }

  version(slot: number): number {
    const rest = this.#rest(slot);
    if (rest >= 0) return this.#float(rest, VERSION);
    return this.main(slot) === 0 ? 0 : 1;
  }

  sub(slot: number): number {
    const rest = this.#rest(slot);
    return rest < 0 ? 0 : this.#word(rest, SUB);
  }

  older(slot: number): number {
    const rest = this.#rest(slot);
    return rest < 0 ? 0 : this.#word(rest, OLDER);
  }

  setOlder(slot: number, node: number): void {
    const rest = node === 0 ? this.#rest(slot) : this.#ensureRest(slot);
    if (rest >= 0) this.#chunk(rest).words[2 * (rest & CHUNK_MASK) + OLDER] = node;
  }

  lease(slot: number): bigint {
    const rest = this.#rest(slot);
    const node = rest < 0 ? 0 : this.#word(rest, LEASE);
    return node === 0 ? 0n : this.leases.leaseOf(node);
  }

  setLease(slot: number, lease: bigint): void {
    const rest = lease === 0n ? this.#rest(slot) : this.#ensureRest(slot);
    if (rest < 0) return;
    const before = this.#word(rest, LEASE);
    if (before !== 0) {
      if (this.leases.leaseOf(before) === lease) return;
      this.leases.remove(before);
    }
    const node = lease === 0n ? 0 : this.leases.add(lease, slot);
    this.#chunk(rest).words[2 * (rest & CHUNK_MASK) + LEASE] = node;
  }

  /** Address of the slot's extra fields (its "rest"); -1 if it has none. */
  #rest(slot: number): number {
    const { words } = this.#chunk(slot);
    const at = 2 * (slot & CHUNK_MASK);
    return (words[at + 1] as number) < 0 ? (words[at] as number) : -1;
  }

  /** Address of the key's extra fields (lease, version and so on), allocated on first use. */
  #ensureRest(slot: number): number {
    const known = this.#rest(slot);
    if (known >= 0) return known;
    const main = this.main(slot);
    const version = this.version(slot);
    const rest = this.#takeRun(REST_UNITS);
    const { floats } = this.#chunk(rest);
    const restAt = rest & CHUNK_MASK;
    // Zero the fields in a loop: `fill` is a runtime call that costs more than this whole method.
    for (let unit = VERSION + 1; unit < REST_UNITS; unit += 1) floats[restAt + unit] = 0;
    floats[restAt] = main;
    floats[restAt + CREATE] = main;
    floats[restAt + VERSION] = version;
    const { words } = this.#chunk(slot);
    const at = 2 * (slot & CHUNK_MASK);
    words[at] = rest;
    words[at + 1] = ((words[at + 1] as number) & ~MAIN_MASK) | HAS_REST;
    return rest;
  }

  #float(rest: number, place: number): number {
    return this.#chunk(rest).floats[(rest & CHUNK_MASK) + place] as number;
  }

  #word(rest: number, place: number): number {
    return (this.#chunk(rest).words[2 * (rest & CHUNK_MASK) + place] as number) >>> 0;
  }

  #chunk(slot: number): Chunk {
    return this.#chunks[slot >>> CHUNK_BITS] as Chunk;
  }

  #freeRun(run: number, units: number): void {
    this.#usedUnits -= units;
    const free = this.#free[units] ?? new NumberList();
    free.push(run);
    this.#free[units] = free;
  }

  /** Allocates a slot that has no revision yet. */
  #takeSlot(length: number): number {
    const slot = this.#takeRun(unitsOf(length));
    const { words } = this.#chunk(slot);
    const at = slot & CHUNK_MASK;
    words[2 * at] = 0;
    words[2 * at + 1] = length << LENGTH_SHIFT;
    return slot;
  }

  #takeLongSlot(length: number): number {
    const slot = this.#takeSlot(LONG);
    this.#chunk(slot).floats[(slot & CHUNK_MASK) + HANDLE] = this.#long.allocate(length);
    return slot;
  }

  #longKey(slot: number): Buffer {
    return this.#long.bytes(this.#float(slot, HANDLE));
  }

  #takeRun(units: number): number {
    this.#usedUnits += units;
    const free = this.#free[units]?.pop();
    if (free !== undefined) return free;
    if (this.#unused + units > CHUNK_UNITS) {
      assert(this.#chunks.length < CHUNKS_MAX, "the keys of a store must fit into 16 GiB");
      const memory = new ArrayBuffer(8 * CHUNK_UNITS);
      this.#chunks.push({
        floats: new Float64Array(memory),
        words: new Int32Array(memory),
        bytes: Buffer.from(memory),
      });
      this.#unused = 0;
    }
    const slot = (this.#chunks.length - 1) * CHUNK_UNITS + this.#unused;
    this.#unused += units;
    return slot;
  }
}

/** Four bytes of `key` at offset `skip` as a big-endian number, padded with zeros. */
export function fourBytesOf(key: Key, skip: number): number {
  if (skip + 4 <= key.length) {
    return (
      (key.charCodeAt(skip) << 24) |
      (key.charCodeAt(skip + 1) << 16) |
      (key.charCodeAt(skip + 2) << 8) |
      key.charCodeAt(skip + 3)
    );
  }
  let four = 0;
  for (let at = skip; at < skip + 4; at += 1) {
    four = (four << 8) | (at < key.length ? key.charCodeAt(at) : 0);
  }
  return four;
}

function unitsOf(length: number): number {
  return (HEAD_BYTES + (length === LONG ? 8 : length) + 7) >>> 3;
}

/** Byte offset of the slot's key in its chunk. */
function keyStart(slot: number): number {
  return 8 * (slot & CHUNK_MASK) + HEAD_BYTES;
}

function lengthIn(head: number): number {
  return (head >>> LENGTH_SHIFT) & LENGTH_MASK;
}

function write(key: Key, bytes: Buffer, start: number): void {
  // For short keys, a loop is faster than the native call.
  if (key.length > 64) bytes.latin1Write(key, start, key.length);
  else for (let at = 0; at < key.length; at += 1) bytes[start + at] = key.charCodeAt(at);
}
