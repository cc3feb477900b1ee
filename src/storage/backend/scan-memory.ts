/**
 * A reusable buffer for the values that a scan returns. With a new buffer for each value, garbage
 * collection would take a third of HashKV's CPU time.
 */
import { copyOf } from "./lmdb-env.ts";

/** Enough for a scan of 1 MiB, and the row that it reads ahead. */
const CAPACITY_BYTES = 1536 * 1024;

export class ScanMemory {
  readonly #bytes = Buffer.allocUnsafeSlow(CAPACITY_BYTES);
  #usedBytes = 0;

  /**
   * Copies a value into the reused memory, where it is valid until `reset`. A value that does not
   * fit gets a buffer of its own.
   */
  copy(source: Uint8Array, size: number): Buffer {
    const start = this.#usedBytes;
    if (start + size > CAPACITY_BYTES) return copyOf(source, size);
    this.#usedBytes += size;
    return copyOf(source, size, this.#bytes.subarray(start, start + size));
  }

  reset(): this {
    this.#usedBytes = 0;
    return this;
  }
}
