/**
 * The bytes of keys that are too long for a slot (key-slots.ts), outside the V8 heap.
 *
 * Shape: a cell is the key's length (u32) and the key. Its size is rounded up by at most an eighth,
 *   so that released cells fit other keys. A handle is block number * BLOCK_BYTES + offset.
 * Limits: shared blocks are never freed. A very long key gets its own block, freed with the key.
 */
const BLOCK_BYTES = 1024 * 1024;
const SHARED_CELL_BYTES_MAX = BLOCK_BYTES / 16;
const LENGTH_BYTES = 4;
const RELEASED = Buffer.alloc(0);

export class LongKeys {
  /** The size of the cells in use. */
  usedBytes = 0;
  readonly #blocks: Buffer[] = [];
  readonly #releasedBlocks: number[] = [];
  /** Handles of released cells in shared blocks, by their size. */
  readonly #releasedCells = new Map<number, number[]>();
  /** The unused end of the newest shared block. */
  #next = 0;
  #leftBytes = 0;

  /** Returns the handle of a cell for a key of `length` bytes, to be written through `bytes`. */
  allocate(length: number): number {
    const size = cellBytes(length);
    this.usedBytes += size;
    const handle = size > SHARED_CELL_BYTES_MAX ? this.#addBlock(size) : this.#takeCell(size);
    this.#block(handle).writeUInt32LE(length, handle % BLOCK_BYTES);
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
    if (size > SHARED_CELL_BYTES_MAX) {
      this.#blocks[handle / BLOCK_BYTES] = RELEASED;
      this.#releasedBlocks.push(handle / BLOCK_BYTES);
      return;
    }
    const released = this.#releasedCells.get(size) ?? [];
    released.push(handle);
    this.#releasedCells.set(size, released);
  }

  #takeCell(size: number): number {
    const released = this.#releasedCells.get(size)?.pop();
    if (released !== undefined) return released;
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
    return this.#blocks[Math.floor(handle / BLOCK_BYTES)] as Buffer;
  }
}

/** The size of the cell for a key of `length` bytes. */
export function cellBytes(length: number): number {
  const needed = LENGTH_BYTES + length;
  const step = 1 << Math.max(0, 28 - Math.clz32(needed));
  return Math.ceil(needed / step) * step;
}
