/**
 * Reusable memory blocks for the data of cached log entries, released in first-in, first-out order.
 * A cached entry outlives V8's young generation, so only a major GC could free its original buffer.
 * A small entry would also keep a much larger shared buffer alive (docs/internals/runtime.md).
 */
import { assert } from "#base";

const BLOCK_BYTES = 1024 * 1024;
/**
 * The largest entry data that is copied into a block. Larger data could leave much of a block
 * unused.
 */
const DATA_BYTES_MAX = BLOCK_BYTES / 4;
/** Free blocks kept for reuse: enough for a batch of entries that is applied at once. */
const FREE_MAX = 4;

interface Block {
  readonly bytes: Buffer;
  usedBytes: number;
  /** The number of unreleased copies in this block. */
  copies: number;
}

export class DataBlocks {
  /** The blocks in use, oldest first. Each holds at least one unreleased copy. */
  #blocks: Block[] = [];
  readonly #free: Buffer[] = [];

  get isEmpty(): boolean {
    return this.#blocks.length === 0;
  }

  /** Copies `data` into a block, valid until released. Returns undefined if it is too long. */
  copy(data: Buffer): Buffer | undefined {
    const { length } = data;
    if (length > DATA_BYTES_MAX) return undefined;
    let block = this.#blocks.at(-1);
    if (block === undefined || block.usedBytes + length > BLOCK_BYTES) {
      const bytes = this.#free.pop() ?? Buffer.allocUnsafeSlow(BLOCK_BYTES);
      block = { bytes, usedBytes: 0, copies: 0 };
      this.#blocks.push(block);
    }
    const start = block.usedBytes;
    block.bytes.set(data, start);
    block.usedBytes += length;
    block.copies += 1;
    return block.bytes.subarray(start, block.usedBytes);
  }

  releaseOldest(): void {
    const block = this.#blocks[0];
    assert(block !== undefined, "data blocks: there is no copy to release");
    block.copies -= 1;
    if (block.copies > 0) return;
    this.#blocks.shift();
    if (this.#free.length < FREE_MAX) this.#free.push(block.bytes);
  }

  clear(): void {
    this.#blocks = [];
  }
}
