/**
 * Writes what arrives in blocks, one of them under way while the next is filled: chunks as they
 * come from a connection are small, and a trip to the disk for each would wait for a thread that is
 * free.
 *
 * Logs on the same disk wait for a durable block, so blocks are small while the disk keeps up, and
 * larger where it does not (decision 0044).
 */

/** All blocks but the last are a multiple of this. */
const STEP_BYTES = 256 * 1024;
/** Beyond: `write` waits for the disk. */
const BLOCK_BYTES_MAX = 4 * STEP_BYTES;

/** `bytes` is borrowed until it settles. */
type WriteBlock = (bytes: Uint8Array, offset: number) => Promise<void>;

export class BlockWriter {
  readonly #writeBlock: WriteBlock;
  #offset: number;
  #filling = Buffer.allocUnsafeSlow(BLOCK_BYTES_MAX);
  #writing = Buffer.allocUnsafeSlow(BLOCK_BYTES_MAX);
  #used = 0;
  #written: Promise<void> = Promise.resolve();
  #isIdle = true;

  constructor(offset: number, writeBlock: WriteBlock) {
    this.#offset = offset;
    this.#writeBlock = writeBlock;
  }

  /** Copies the chunk. Rejects when a block before it could not be written. */
  async write(chunk: Buffer): Promise<void> {
    for (let lo = 0; lo < chunk.length; ) {
      const room = STEP_BYTES - (this.#used % STEP_BYTES);
      const count = chunk.copy(this.#filling, this.#used, lo, lo + room);
      lo += count;
      this.#used += count;
      if (count === room && (this.#isIdle || this.#used === BLOCK_BYTES_MAX)) await this.#flush();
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
    this.#isIdle = false;
    this.#written = this.#writeBlock(this.#writing.subarray(0, this.#used), this.#offset);
    // A failure is told to the next block, or the end.
    this.#written.then(this.#onSettled, this.#onSettled);
    this.#offset += this.#used;
    this.#used = 0;
  }

  readonly #onSettled = (): void => {
    this.#isIdle = true;
  };
}
