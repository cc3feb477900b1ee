import { fstat, ftruncate, write } from "node:fs";
import { promisify } from "node:util";
import { type LineSink, sleep, type Timer, waitAtMost, yieldToLoop } from "#io";
import type { LogFile } from "./log-file.ts";
import { unblockOutput } from "./print.ts";
import { holdingTimers, systemTimers } from "../system/timers.ts";

const NEWLINE = 0x0a;
const EAGAIN_WAIT_MS = 10;
/** An output that accepts no line for this long is reported as failing. */
const STALL_MS = 20_000;
/** How soon a file that could not be reopened or rotated is tried again, if no line comes. */
const RECHECK_MS = 5_000;

/** All open writers whose target is a LogFile. */
const fileWriters = new Set<LineWriter>();

/** Reopens every log file of this process that was moved away, for example by logrotate. */
export function reopenLogs(): void {
  for (const writer of fileWriters) writer.reopen();
}

export interface LineWriterOptions {
  /** How long lines are collected for one write. The default is one event-loop iteration. */
  readonly batchMs?: number;
  /** The delay before a failed write is retried. If unset, its lines are dropped instead. */
  readonly retryMs?: number;
}

/**
 * Appends lines to a descriptor or a log file without blocking the event loop. One write is in
 * flight at a time, and lines that arrive meanwhile are batched into the next, in order.
 * Lines beyond `backlogBytesMax` are dropped and counted, because a stuck log reader must not stall
 * the member.
 */
export class LineWriter implements LineSink {
  droppedLines = 0;
  writtenBytes = 0;
  error: Error | undefined;
  readonly #target: number | LogFile;
  readonly #backlogBytesMax: number;
  readonly #options: LineWriterOptions;
  #waiting = "";
  /** What is left of the batch that is being written. */
  #batch: Buffer = Buffer.alloc(0);
  /** Settles when nothing is left to write. Undefined while idle. */
  #writing: Promise<void> | undefined;
  /**
   * When the writer last made progress: a line was written, or a line arrived while nothing was
   * queued. Used to detect a stall.
   */
  #progressMs = 0;
  #isClosed = false;
  #isReopenDue = false;
  #recheck: Timer | undefined;

  constructor(target: number | LogFile, backlogBytesMax: number, options: LineWriterOptions = {}) {
    this.#target = target;
    this.#backlogBytesMax = backlogBytesMax;
    this.#options = options;
    if (typeof target === "number") unblockOutput(target);
    else fileWriters.add(this);
  }

  get pendingBytes(): number {
    return this.#batch.length + this.#waiting.length;
  }

  get rotationError(): Error | undefined {
    return typeof this.#target === "number" ? undefined : this.#target.rotationError;
  }

  /** Why lines are not being written; undefined if they are. */
  get failure(): string | undefined {
    const isStalled = this.pendingBytes > 0 && performance.now() - this.#progressMs > STALL_MS;
    const stall = `writes have been blocked for over ${STALL_MS / 1000} s`;
    return this.error?.message ?? (isStalled ? stall : undefined);
  }

  /** Reopens the file if it was moved away, without waiting for the next line. */
  reopen(): void {
    this.#isReopenDue = true;
    this.#writing ??= this.#drain();
  }

  write(lines: string): boolean {
    if (this.#isClosed || this.pendingBytes + lines.length > this.#backlogBytesMax) {
      this.droppedLines += 1;
      return false;
    }
    if (this.pendingBytes === 0) this.#progressMs = performance.now();
    this.#waiting += lines;
    this.#writing ??= this.#drain();
    return true;
  }

  /** Resolves when all lines so far have reached the kernel, or after `limitMs`. */
  async flush(limitMs: number): Promise<void> {
    await waitAtMost(holdingTimers, limitMs, this.#writing);
  }

  async close(limitMs: number): Promise<number> {
    await this.flush(limitMs);
    this.#isClosed = true;
    this.#recheck?.cancel();
    fileWriters.delete(this);
    const target = this.#target;
    // Close the file only after the pending write, which may be stuck and still use the descriptor.
    if (typeof target !== "number") void Promise.resolve(this.#writing).then(() => target.close());
    return `${this.#batch.toString()}${this.#waiting}`.split("\n").length - 1;
  }

  /** Writes the backlog. Its timers are unref'd, so a stalled reader cannot delay an exit. */
  async #drain(): Promise<void> {
    const { batchMs, retryMs } = this.#options;
    do {
      if (this.#batch.length === 0) {
        await (batchMs === undefined ? yieldToLoop(systemTimers) : sleep(systemTimers, batchMs));
        this.#batch = Buffer.from(this.#waiting);
        this.#waiting = "";
      }
      this.#isReopenDue = false;
      try {
        await this.#send();
        this.error = undefined;
      } catch (error) {
        this.error = error as Error;
        if (retryMs === undefined) this.#batch = Buffer.alloc(0);
        else await sleep(systemTimers, retryMs);
      }
    } while (!this.#isClosed && (this.pendingBytes > 0 || this.#isReopenDue));
    this.#writing = undefined;
    this.#recheck?.cancel();
    // An idle host may write no line for hours, and would go on reporting a fault that is gone.
    if (this.rotationError !== undefined && !this.#isClosed)
      this.#recheck = systemTimers.after(RECHECK_MS, () => this.reopen());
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
        await sleep(systemTimers, EAGAIN_WAIT_MS);
      }
      const isAll = partial === this.#batch.length;
      const whole = isAll ? partial : this.#batch.subarray(0, partial).lastIndexOf(NEWLINE) + 1;
      this.#batch = this.#batch.subarray(whole);
      this.writtenBytes += whole;
      if (whole > 0) this.#progressMs = performance.now();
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
