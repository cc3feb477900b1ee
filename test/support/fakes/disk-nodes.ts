/** The files and directories of a simulated disk, each with its durable and its unsynced state. */
import type { Prng } from "#base";

export const SECTOR_BYTES = 512;
/** File systems allocate space in blocks of 4 KiB. */
const BLOCK_SECTORS = 8;
const ZEROS = Buffer.alloc(SECTOR_BYTES);

const MANY_ZEROS = Buffer.alloc(1024 * 1024);

/** Contents of one file, whatever its names. */
export class FileNode {
  readonly kind = "file";
  /** Like an inode number: kept by copies from `image`, but not by a new file of the same name. */
  readonly identity: symbol;
  /** Sectors on stable storage. Missing ones read as zeros. */
  readonly durable = new Map<number, Buffer>();
  /** Sectors changed since they were last synced. Reads see these first. */
  readonly dirty = new Map<number, Buffer>();
  durableSize = 0;
  size = 0;

  constructor(identity = Symbol("file")) {
    this.identity = identity;
  }

  /** The number of allocated sectors. */
  get sectors(): number {
    let count = this.durable.size;
    for (const number of this.dirty.keys()) if (!this.durable.has(number)) count += 1;
    return count;
  }

  /** How many sectors a write must allocate. Those in an already allocated block are free. */
  missingSectors(offset: number, count: number): number {
    let missing = 0;
    const end = Math.ceil((offset + count) / SECTOR_BYTES);
    for (let number = Math.floor(offset / SECTOR_BYTES); number < end; number += 1) {
      if (!this.#hasBlockOf(number)) missing += 1;
    }
    return missing;
  }

  #hasBlockOf(sector: number): boolean {
    const first = sector - (sector % BLOCK_SECTORS);
    for (let number = first; number < first + BLOCK_SECTORS; number += 1) {
      if (this.durable.has(number) || this.dirty.has(number)) return true;
    }
    return false;
  }

  sector(number: number): Buffer {
    return this.dirty.get(number) ?? this.durable.get(number) ?? ZEROS;
  }

  change(number: number, lo: number, bytes: Uint8Array): void {
    if (bytes.length === SECTOR_BYTES && ZEROS.equals(bytes)) {
      // Zeros over a hole, as in WAL preallocation, need not be stored.
      if (this.durable.has(number) || this.dirty.has(number)) this.dirty.set(number, ZEROS);
      return;
    }
    const sector = Buffer.from(this.sector(number));
    sector.set(bytes, lo);
    this.dirty.set(number, sector);
  }

  write(bytes: Uint8Array, offset: number): void {
    if (this.#isZerosOverHole(bytes, offset)) {
      this.size = Math.max(this.size, offset + bytes.length);
      return;
    }
    for (let done = 0; done < bytes.length;) {
      const lo = (offset + done) % SECTOR_BYTES;
      const count = Math.min(SECTOR_BYTES - lo, bytes.length - done);
      this.change((offset + done - lo) / SECTOR_BYTES, lo, bytes.subarray(done, done + count));
      done += count;
    }
    this.size = Math.max(this.size, offset + bytes.length);
  }

  /** Whether this is a long write of zeros over a hole, as in WAL preallocation. */
  #isZerosOverHole(bytes: Uint8Array, offset: number): boolean {
    const isLong = bytes.length > 16 * SECTOR_BYTES && bytes.length <= MANY_ZEROS.length;
    if (!isLong || MANY_ZEROS.compare(bytes, 0, bytes.length, 0, bytes.length) !== 0) return false;
    const first = Math.floor(offset / SECTOR_BYTES);
    const last = Math.ceil((offset + bytes.length) / SECTOR_BYTES);
    const isWithin = (number: number): boolean => first <= number && number < last;
    return ![...this.durable.keys(), ...this.dirty.keys()].some(isWithin);
  }

  truncate(size: number): void {
    const first = Math.floor(size / SECTOR_BYTES);
    for (const number of new Set([...this.durable.keys(), ...this.dirty.keys()])) {
      if (number < first) continue;
      const lo = number === first ? size % SECTOR_BYTES : 0;
      this.change(number, lo, ZEROS.subarray(lo));
    }
    this.size = size;
  }

  /** Makes the dirty sectors in the byte range [lo, hi), and the file size, durable. */
  settle(lo = 0, hi = Number.MAX_SAFE_INTEGER): void {
    if (hi - lo > this.dirty.size * SECTOR_BYTES) {
      for (const number of [...this.dirty.keys()]) {
        if (number >= Math.floor(lo / SECTOR_BYTES) && number * SECTOR_BYTES < hi)
          this.keep(number);
      }
    } else {
      for (let number = Math.floor(lo / SECTOR_BYTES); number * SECTOR_BYTES < hi; number += 1) {
        this.keep(number);
      }
    }
    this.durableSize = this.size;
  }

  keep(number: number): void {
    const sector = this.dirty.get(number);
    if (sector === undefined) return;
    this.dirty.delete(number);
    if (sector === ZEROS || sector.equals(ZEROS)) this.durable.delete(number);
    else this.durable.set(number, sector);
  }

  read(into: Uint8Array, offset: number): number {
    const count = Math.max(0, Math.min(into.length, this.size - offset));
    into.fill(0, 0, count);
    const first = Math.floor(offset / SECTOR_BYTES);
    const last = Math.ceil((offset + count) / SECTOR_BYTES);
    if (last - first > this.durable.size + this.dirty.size) {
      for (const number of this.durable.keys()) this.#readSector(number, into, offset, count);
      for (const number of this.dirty.keys()) this.#readSector(number, into, offset, count);
    } else {
      for (let number = first; number < last; number += 1) {
        this.#readSector(number, into, offset, count);
      }
    }
    return count;
  }

  /** Copies the part of one sector that lies in the file's byte range [offset, offset + count). */
  #readSector(number: number, into: Uint8Array, offset: number, count: number): void {
    const sector = this.dirty.get(number) ?? this.durable.get(number);
    if (sector === undefined) return;
    const start = number * SECTOR_BYTES - offset;
    const lo = Math.max(0, -start);
    const hi = Math.min(SECTOR_BYTES, count - start);
    if (lo < hi) into.set(sector.subarray(lo, hi), start + lo);
  }

  /** A copy of the file's durable state. */
  image(): FileNode {
    const copy = new FileNode(this.identity);
    for (const [number, sector] of this.durable) copy.durable.set(number, sector);
    copy.durableSize = this.durableSize;
    copy.size = this.durableSize;
    return copy;
  }

  /** Keeps or loses each dirty sector at random. Returns how many were lost. */
  crash(prng: Prng): number {
    const isSizeKept = prng.chance(0.5);
    for (const number of [...this.dirty.keys()].sort((a, b) => a - b)) {
      if (prng.chance(0.5)) this.keep(number);
    }
    const lost = this.dirty.size;
    this.dirty.clear();
    if (isSizeKept) this.durableSize = this.size;
    this.size = this.durableSize;
    // Clear the data beyond the end, since a file that grows again must read zeros there.
    this.truncate(this.size);
    this.settle();
    return lost;
  }
}

export type Node = FileNode | DirectoryNode;

export class DirectoryNode {
  readonly kind = "directory";
  entries = new Map<string, Node>();
  durable = new Map<string, Node>();
  /** Changes since the last sync, in order. */
  #pending: ((entries: Map<string, Node>) => void)[] = [];

  change(apply: (entries: Map<string, Node>) => void): void {
    apply(this.entries);
    this.#pending.push(apply);
  }

  settle(): void {
    for (const apply of this.#pending) apply(this.durable);
    this.#pending = [];
  }

  /** A recursive copy of the directory's durable state. */
  image(): DirectoryNode {
    const copy = new DirectoryNode();
    for (const [name, node] of this.durable) {
      copy.durable.set(name, node.image());
    }
    copy.entries = new Map(copy.durable);
    return copy;
  }

  crash(prng: Prng): number {
    this.#pending.length = prng.below(this.#pending.length + 1);
    this.settle();
    this.entries = new Map(this.durable);
    let lost = 0;
    for (const node of this.entries.values()) lost += node.crash(prng);
    return lost;
  }
}
