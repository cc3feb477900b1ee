import { fstat, ftruncate, openSync, write } from "node:fs";
import { promisify } from "node:util";
import type { LineSink } from "#io";
import type { RotatingFile } from "./rotating-file.ts";

const NEWLINE = 0x0a;
const EAGAIN_WAIT_MS = 10;

export interface LineWriterOptions {
  /** How long lines are collected for one write. Without it, for one event-loop iteration. */
  readonly batchMs?: number;
  /** A failed write is tried again after this long. Without it, its lines are dropped. */
  readonly retryMs?: number;
}

/**
 * Appends lines to a descriptor or a rotating file without blocking the event loop. One write is in
 * flight at a time, and lines that arrive meanwhile are batched into the next, in order.
 * Lines beyond `backlogBytesMax` are dropped and counted, because a stuck log reader must not stall
 * the member.
 */
export class LineWriter implements LineSink {
  droppedLines = 0;
  error: Error | undefined;
  readonly #target: number | RotatingFile;
  readonly #backlogBytesMax: number;
  readonly #options: LineWriterOptions;
  #waiting = "";
  /** What is left of the batch that is being written. */
  #batch: Buffer = Buffer.alloc(0);
  /** Settles when nothing is left to write. Undefined while idle. */
  #writing: Promise<void> | undefined;
  #isClosed = false;

  constructor(
    target: number | RotatingFile,
    backlogBytesMax: number,
    options: LineWriterOptions = {},
  ) {
    this.#target = target;
    this.#backlogBytesMax = backlogBytesMax;
    this.#options = options;
  }

  /** Opens the file at `path` for appending, creating it with mode 0600. */
  static open(path: string, backlogBytesMax: number): LineWriter {
    return new LineWriter(openSync(path, "a", 0o600), backlogBytesMax);
  }

  write(lines: string): boolean {
    const backlog = this.#batch.length + this.#waiting.length + lines.length;
    if (this.#isClosed || backlog > this.#backlogBytesMax) {
      this.droppedLines += 1;
      return false;
    }
    this.#waiting += lines;
    this.#writing ??= this.#drain();
    return true;
  }

  /** Resolves when all lines so far have reached the kernel, or after `limitMs`. */
  async flush(limitMs: number): Promise<void> {
    let limit: NodeJS.Timeout | undefined;
    const expired = new Promise((resolve) => (limit = setTimeout(resolve, limitMs)));
    await Promise.race([this.#writing, expired]);
    clearTimeout(limit);
  }

  async close(limitMs: number): Promise<number> {
    await this.flush(limitMs);
    this.#isClosed = true;
    const target = this.#target;
    // A write that is stuck still uses the descriptor.
    if (typeof target !== "number") void Promise.resolve(this.#writing).then(() => target.close());
    return `${this.#batch.toString()}${this.#waiting}`.split("\n").length - 1;
  }

  async #drain(): Promise<void> {
    const { batchMs, retryMs } = this.#options;
    do {
      if (this.#batch.length === 0) {
        await pause(batchMs);
        this.#batch = Buffer.from(this.#waiting);
        this.#waiting = "";
      }
      try {
        await this.#send();
        this.error = undefined;
      } catch (error) {
        this.error = error as Error;
        if (retryMs === undefined) this.#batch = Buffer.alloc(0);
        else await pause(retryMs);
      }
    } while (!this.#isClosed && (this.#batch.length > 0 || this.#waiting !== ""));
    this.#writing = undefined;
  }

  /** Writes the batch. If that fails, the batch keeps the lines that were not written whole. */
  async #send(): Promise<void> {
    const target = this.#target;
    const descriptor =
      typeof target === "number" ? target : await target.descriptorFor(this.#batch.length);
    let partial = 0;
    while (this.#batch.length > 0 && !this.#isClosed) {
      try {
        partial += (await promisify(write)(descriptor, this.#batch.subarray(partial))).bytesWritten;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "EAGAIN") {
          if (partial > 0 && typeof target !== "number") await cutOff(descriptor, partial);
          throw error;
        }
        await pause(EAGAIN_WAIT_MS);
      }
      const isAll = partial === this.#batch.length;
      const whole = isAll ? partial : this.#batch.subarray(0, partial).lastIndexOf(NEWLINE) + 1;
      this.#batch = this.#batch.subarray(whole);
      partial -= whole;
    }
  }
}

/** Removes the half line that a full disk leaves at the end of a file. */
async function cutOff(descriptor: number, bytes: number): Promise<void> {
  const stats = await promisify(fstat)(descriptor);
  if (stats.isFile() && stats.size >= bytes)
    await promisify(ftruncate)(descriptor, stats.size - bytes);
}

function pause(ms: number | undefined): Promise<void> {
  return new Promise((resolve) =>
    ms === undefined ? setImmediate(resolve) : setTimeout(resolve, ms),
  );
}
