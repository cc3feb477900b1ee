/**
 * Collects small network chunks into large blocks, and writes one block while the next is filled.
 * Writing each chunk separately would wait for a free I/O thread every time.
 */
import { alignedBuffer } from "#base";

/** The size of every block but the last. */
const BLOCK_BYTES = 1024 * 1024;

/** Writes one block at `offset`. `bytes` is valid only until the promise settles. */
type WriteBlock = (bytes: Uint8Array, offset: number) => Promise<void>;

export class BlockWriter {
  /** Where the next block goes. */
  offset: number;
  readonly #writeBlock: WriteBlock;
  #filling = alignedBuffer(BLOCK_BYTES);
  #writing = alignedBuffer(BLOCK_BYTES);
  #used = 0;
  #written: Promise<void> = Promise.resolve();

  constructor(offset: number, writeBlock: WriteBlock) {
    this.offset = offset;
    this.#writeBlock = writeBlock;
  }

  /** Copies the chunk. Rejects if an earlier block could not be written. */
  async write(chunk: Buffer): Promise<void> {
    for (let lo = 0; lo < chunk.length;) {
      const free = BLOCK_BYTES - this.#used;
      const count = chunk.copy(this.#filling, this.#used, lo, lo + free);
      lo += count;
      this.#used += count;
      if (count === free) await this.#flush();
    }
  }

  /** Resolves when everything has been written to the file. */
  async end(): Promise<void> {
    if (this.#used > 0) await this.#flush();
    await this.#written;
  }

  async #flush(): Promise<void> {
    await this.#written;
    [this.#filling, this.#writing] = [this.#writing, this.#filling];
    this.#written = this.#writeBlock(this.#writing.subarray(0, this.#used), this.offset);
    // The next flush, or `end`, reports a failure.
    this.#written.catch(() => undefined);
    this.offset += this.#used;
    this.#used = 0;
  }
}
