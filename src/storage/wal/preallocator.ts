/**
 * Preallocates a segment by writing zeros ahead of its tail, so that durable writes go to blocks
 * that are already allocated. Node.js has no fallocate.
 *
 * Invariant: no write of zeros starts in space reserved for records; at most one is in flight.
 * Offsets are page-aligned and zeros use O_DIRECT, like `PageWriter`: cached zeros would have to be
 * evicted for each record.
 */
import { alignedBuffer } from "#base";
import { type PageFile, writePages } from "./page-writer.ts";

const RUN_BYTES = 512 * 1024;
/** Allocated lazily, because tools that only read a WAL also load this module. */
let zeros: Buffer | undefined;

export class Preallocator {
  readonly #file: PageFile;
  readonly #limit: number;
  readonly #aheadBytes: number;
  readonly #onFailure: (error: unknown) => void;
  /** Everything below this offset is zeroed, being zeroed, or reserved for records. */
  #at: number;
  #run: { lo: number; done: Promise<void> } | undefined;
  #tail = 0;
  #isStopped = false;

  constructor(
    file: PageFile,
    options: { at: number; limit: number; aheadBytes: number },
    onFailure: (error: unknown) => void,
  ) {
    this.#file = file;
    this.#at = options.at;
    this.#limit = options.limit;
    this.#aheadBytes = options.aheadBytes;
    this.#onFailure = onFailure;
  }

  /** Notes that the records end at `tail`, and writes more zeros if too few lie ahead of it. */
  advance(tail: number): void {
    this.#tail = tail;
    if (this.#run !== undefined || this.#isStopped) return;
    if (this.#at >= this.#limit || this.#at - tail >= this.#aheadBytes) return;
    const lo = this.#at;
    this.#at = Math.min(lo + RUN_BYTES, this.#limit);
    this.#run = { lo, done: this.#write(lo, this.#at) };
  }

  /**
   * Reserves the file up to `hi` for records. Returns a promise to await if zeros are being written
   * there.
   */
  claim(hi: number): Promise<void> | undefined {
    if (hi > this.#at) this.#at = hi;
    return this.#run !== undefined && this.#run.lo < hi ? this.#run.done : undefined;
  }

  /** Stops preallocating, and waits for the write of zeros in progress, if any. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#run?.done;
  }

  async #write(lo: number, hi: number): Promise<void> {
    try {
      zeros ??= alignedBuffer(RUN_BYTES);
      await writePages(this.#file, zeros.subarray(0, hi - lo), lo);
      this.#run = undefined;
      this.advance(this.#tail);
    } catch (error) {
      this.#run = undefined;
      this.#isStopped = true;
      // Ignore ENOSPC: record writes will hit it soon enough. Report any other error, because the
      // kernel reports a writeback error only once and this one may concern the records.
      if ((error as { code?: unknown }).code !== "ENOSPC") this.#onFailure(error);
    }
  }
}
