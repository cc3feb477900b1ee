/**
 * Stores keys that are too long to be kept inline in the key index (key-slots.ts), outside the V8
 * heap.
 *
 * Memory is allocated in blocks, which are divided into cells. A cell holds a key's length (u32)
 * and its bytes. Its size is rounded up by at most an eighth, so that a released cell fits other
 * keys too. A cell's handle is its block number * BLOCK_BYTES + its offset.
 *
 * A block is freed only when its last key is released. A very long key gets its own block.
 */
const BLOCK_BYTES = 1024 * 1024;
const SHARED_CELL_BYTES_MAX = BLOCK_BYTES / 16;
const LENGTH_BYTES = 4;
const RELEASED = Buffer.alloc(0);

export class LongKeys {
  /** The total bytes of the cells that hold a key. */
  usedBytes = 0;
  readonly #blocks: Buffer[] = [];
  readonly #releasedBlocks: number[] = [];
  /** The number of cells in use, by block. */
  readonly #cellCounts: number[] = [];
  /** Handles of released cells in shared blocks, by their size and block. No list is empty. */
  readonly #releasedCells = new Map<number, Map<number, number[]>>();
  /** The unused end of the newest shared block. */
  #next = 0;
  #leftBytes = 0;

  /** Returns the handle of a cell for a key of `length` bytes, to be written through `bytes`. */
  allocate(length: number): number {
    const size = cellBytes(length);
    this.usedBytes += size;
    const handle = size > SHARED_CELL_BYTES_MAX ? this.#addBlock(size) : this.#takeCell(size);
    this.#block(handle).writeUInt32LE(length, handle % BLOCK_BYTES);
    this.#count(blockOf(handle), 1);
    return handle;
  }

  /** A view of the key, valid until it is released. */
  bytes(handle: number): Buffer {
    const block = this.#block(handle);
    const start = (handle % BLOCK_BYTES) + LENGTH_BYTES;
    return block.subarray(start, start + block.readUInt32LE(start - LENGTH_BYTES));
  }

  release(handle: number): void {
    const size = cellBytes(this.bytes(handle).length);
    this.usedBytes -= size;
    const number = blockOf(handle);
    if (this.#count(number, -1) === 0) return this.#freeBlock(number);
    const byBlock = this.#releasedCells.get(size) ?? new Map<number, number[]>();
    const released = byBlock.get(number) ?? [];
    released.push(handle);
    this.#releasedCells.set(size, byBlock.set(number, released));
  }

  #count(number: number, change: number): number {
    return (this.#cellCounts[number] = (this.#cellCounts[number] ?? 0) + change);
  }

  #freeBlock(number: number): void {
    this.#blocks[number] = RELEASED;
    this.#releasedBlocks.push(number);
    for (const byBlock of this.#releasedCells.values()) byBlock.delete(number);
    if (number === blockOf(this.#next)) this.#leftBytes = 0;
  }

  #takeCell(size: number): number {
    const byBlock = this.#releasedCells.get(size);
    const [first] = byBlock ?? [];
    if (first !== undefined) {
      const [number, released] = first;
      if (released.length === 1) byBlock?.delete(number);
      return released.pop() as number;
    }
    if (size > this.#leftBytes) {
      this.#next = this.#addBlock(BLOCK_BYTES);
      this.#leftBytes = BLOCK_BYTES;
    }
    this.#next += size;
    this.#leftBytes -= size;
    return this.#next - size;
  }

  #addBlock(size: number): number {
    const number = this.#releasedBlocks.pop() ?? this.#blocks.length;
    this.#blocks[number] = Buffer.alloc(size);
    return number * BLOCK_BYTES;
  }

  #block(handle: number): Buffer {
    return this.#blocks[blockOf(handle)] as Buffer;
  }
}

function blockOf(handle: number): number {
  return Math.floor(handle / BLOCK_BYTES);
}

/** The size of the cell for a key of `length` bytes. */
export function cellBytes(length: number): number {
  const needed = LENGTH_BYTES + length;
  const step = 1 << Math.max(0, 28 - Math.clz32(needed));
  return Math.ceil(needed / step) * step;
}
