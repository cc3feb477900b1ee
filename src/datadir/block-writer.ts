/**
 * Writes what arrives in blocks, one of them under way while the next is filled: chunks as they
 * come from a connection are small, and a trip to the disk for each would wait for a thread that is
 * free.
 *
 * Logs on the same disk wait for a durable block, so blocks are small, and the sender waits for
 * them: a busy machine takes in less than an idle one. They grow only where each takes so long that
 * a large store would not come to its end (docs/design/replication.md).
 */
import { alignedBuffer } from "../base/index.ts";
import type { Clock } from "../io/index.ts";

/** All blocks but the last are a multiple of this. */
const STEP_BYTES = 256 * 1024;
const STEPS_MAX = 4;
/** The next block has a step for each such time that a write takes, so about 80 MiB a second. */
const STEP_MS = 3;
/** Of the newest write in the mean time of one. */
const NEWEST_WEIGHT = 1 / 8;

/** `bytes` is borrowed until it settles. */
type WriteBlock = (bytes: Uint8Array, offset: number) => Promise<void>;

export class BlockWriter {
  readonly #clock: Clock;
  readonly #writeBlock: WriteBlock;
  #offset: number;
  #filling = alignedBuffer(STEPS_MAX * STEP_BYTES);
  #writing = alignedBuffer(STEPS_MAX * STEP_BYTES);
  #used = 0;
  #blockBytes = STEP_BYTES;
  #meanMs = 0;
  #written: Promise<void> = Promise.resolve();

  constructor(clock: Clock, offset: number, writeBlock: WriteBlock) {
    this.#clock = clock;
    this.#offset = offset;
    this.#writeBlock = writeBlock;
  }

  /** Copies the chunk. Rejects when a block before it could not be written. */
  async write(chunk: Buffer): Promise<void> {
    for (let lo = 0; lo < chunk.length; ) {
      const room = this.#blockBytes - this.#used;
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
    this.#written = this.#writeTimed(this.#writing.subarray(0, this.#used), this.#offset);
    // A failure is told to the next block, or the end.
    this.#written.catch(() => undefined);
    this.#offset += this.#used;
    this.#used = 0;
    this.#blockBytes = STEP_BYTES * Math.max(1, Math.round(this.#meanMs / STEP_MS));
  }

  async #writeTimed(block: Buffer, offset: number): Promise<void> {
    const startMs = this.#clock.monotonicMs();
    await this.#writeBlock(block, offset);
    // Keeps the next block within its buffer; and one stall says little about the disk.
    const tookMs = Math.min(this.#clock.monotonicMs() - startMs, STEPS_MAX * STEP_MS);
    this.#meanMs += (tookMs - this.#meanMs) * NEWEST_WEIGHT;
  }
}
