/**
 * Writes what arrives in blocks, one of them under way while the next is filled: chunks as they
 * come from a connection are small, and a trip to the disk for each would wait for a thread that is
 * free.
 */
import { alignedBuffer } from "../base/index.ts";

/** Of all blocks but the last. */
const BLOCK_BYTES = 1024 * 1024;

/** `bytes` is borrowed until it settles. */
type WriteBlock = (bytes: Uint8Array, offset: number) => Promise<void>;

export class BlockWriter {
  readonly #writeBlock: WriteBlock;
  #offset: number;
  #filling = alignedBuffer(BLOCK_BYTES);
  #writing = alignedBuffer(BLOCK_BYTES);
  #used = 0;
  #written: Promise<void> = Promise.resolve();

  constructor(offset: number, writeBlock: WriteBlock) {
    this.#offset = offset;
    this.#writeBlock = writeBlock;
  }

  /** Copies the chunk. Rejects when a block before it could not be written. */
  async write(chunk: Buffer): Promise<void> {
    for (let lo = 0; lo < chunk.length; ) {
      const room = BLOCK_BYTES - this.#used;
      const count = chunk.copy(this.#filling, this.#used, lo, lo + room);
      lo += count;
      this.#used += count;
      if (count === room) await this.#flush();
    }
  }

  /** All of it is in the file. */
  async end(): Promise<void> {
    if (this.#used > 0) await this.#flush();
    await this.#written;
  }

  async #flush(): Promise<void> {
    await this.#written;
    [this.#filling, this.#writing] = [this.#writing, this.#filling];
    this.#written = this.#writeBlock(this.#writing.subarray(0, this.#used), this.#offset);
    // A failure is told to the next block, or the end.
    this.#written.catch(() => undefined);
    this.#offset += this.#used;
    this.#used = 0;
  }
}
