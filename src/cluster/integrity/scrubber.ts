/**
 * Periodically reads the store and the WAL and verifies their checksums, so that corruption is
 * found while peers still have good copies.
 *
 * The first pass starts shortly after startup, and later ones hourly, or less often if the store
 * is large.
 */
import type { Backend } from "#backend";
import { errorText, toError } from "#base";
import type { Clock, Disk, Logger, Timer, Timers } from "#io";
import type { MaintenancePacer, PacedTask } from "#scheduler";
import { type GrowingLog, verifyLog } from "#wal";
import { isDamage } from "./damage.ts";

/**
 * How many bytes one step of a scrub verifies. The WAL's steps are smaller because they run on the
 * main thread, while the store's run on a worker thread.
 */
const STORE_SLICE_BYTES = 512 * 1024;
const WAL_SLICE_BYTES = 128 * 1024;
/**
 * Each scrubbed byte is charged to the maintenance rate limiter as this many bytes. Scrubbing is
 * the least urgent maintenance, so it runs at a quarter of the rate.
 */
const COST_PER_BYTE = 4;
/** How long the scrubber pauses when the store cannot be read, as during defragmentation. */
const WAIT_MS = 250;
/** Passes are spaced so that they read no more than this on average: 30 GB every four hours. */
const AVERAGE_BYTES_PER_MS = (2 * 1024 * 1024) / 1000;
const FIRST_PASS_MS = 5_000;
const PERIOD_MS = 3_600_000;
/** Delay after a pass that failed or found corruption. */
const RETRY_MS = 60_000;
/** Temporary resource shortages, which do not mean that a file is corrupt. */
const SHORTAGES: ReadonlySet<unknown> = new Set(["EMFILE", "ENFILE", "ENOMEM", "EAGAIN"]);

export interface ScrubberOptions {
  /** The current backend, which may be replaced during a pass. */
  readonly backend: () => Backend;
  readonly log: GrowingLog;
  readonly pacer: MaintenancePacer;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Pick<Logger, "warn">;
  /** Delay before the first pass. Defaults to 5 s. */
  readonly firstPassMs?: number | undefined;
  readonly onStoreDamage: (error: Error) => void;
  readonly onLogDamage: (error: Error) => void;
}

export class Scrubber {
  /** The bytes verified and the scrub passes completed since startup. */
  bytes = 0;
  passes = 0;
  /**
   * The number of failed scrub passes and the last error. Set only while passes are failing for a
   * reason other than corruption.
   */
  problem: { readonly failures: number; readonly cause: string } | undefined;
  readonly #options: ScrubberOptions;
  #timer: Timer | undefined;
  #cancelPause: (() => void) | undefined;
  #pass: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(options: ScrubberOptions) {
    this.#options = options;
    this.#schedule(options.firstPassMs ?? FIRST_PASS_MS);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#cancelPause?.();
    await this.#pass;
  }

  #schedule(delayMs: number): void {
    if (this.#isClosed) return;
    this.#timer = this.#options.timers.after(delayMs, () => {
      this.#pass = this.#run();
    });
  }

  /** Runs one pass over the store and the WAL. Never rejects. */
  async #run(): Promise<void> {
    const { clock, pacer } = this.#options;
    const beganMs = clock.monotonicMs();
    const bytesBefore = this.bytes;
    const task = pacer.begin();
    const isIntact = (await this.#verifyStore(task)) && (await this.#verifyWal(task));
    if (isIntact && !this.#isClosed) {
      this.passes += 1;
      this.problem = undefined;
    }
    const tookMs = clock.monotonicMs() - beganMs;
    const periodMs = Math.max(PERIOD_MS, (this.bytes - bytesBefore) / AVERAGE_BYTES_PER_MS);
    this.#schedule(isIntact ? Math.max(RETRY_MS, periodMs - tookMs) : RETRY_MS);
  }

  async #verifyStore(task: PacedTask): Promise<boolean> {
    const { backend, onStoreDamage } = this.#options;
    let lo: Buffer = Buffer.alloc(0);
    for (;;) {
      const scanned = backend();
      try {
        const { bytes, next } = await scanned.verify(lo, STORE_SLICE_BYTES);
        if (bytes > 0 || next !== undefined) await this.#pause(task, bytes);
        if (next === undefined) return true;
        lo = next;
      } catch (error) {
        // Ignore the error if the scrubber was closed, or the store was replaced, during the scan.
        if (this.#isClosed || scanned !== backend()) return false;
        if (isDamage(error)) onStoreDamage(error);
        else this.#warn("cannot verify the store's checksums; retrying in a minute", error);
        return false;
      }
    }
  }

  async #verifyWal(task: PacedTask): Promise<boolean> {
    const { disk, log, onLogDamage } = this.#options;
    if (this.#isClosed) return true;
    try {
      const rest = (bytes: number) => this.#pause(task, bytes);
      await verifyLog({ disk, log, windowBytes: WAL_SLICE_BYTES, rest });
      return true;
    } catch (error) {
      if (error instanceof Stopped) return true;
      const isShortage = SHORTAGES.has((error as { code?: unknown }).code);
      if (isShortage) this.#warn("cannot verify the WAL's checksums; retrying in a minute", error);
      else onLogDamage(toError(error));
      return false;
    }
  }

  #warn(message: string, error: unknown): void {
    const cause = errorText(error);
    this.problem = { failures: (this.problem?.failures ?? 0) + 1, cause };
    this.#options.logger.warn(message, { error: cause });
  }

  async #pause(task: PacedTask, bytes: number): Promise<void> {
    if (this.#isClosed) throw new Stopped();
    this.bytes += bytes;
    const step = { bytes: bytes * COST_PER_BYTE, pauseMsMin: bytes === 0 ? WAIT_MS : 0 };
    await new Promise<void>((resolve) => {
      const timer = task.after(step, resolve);
      this.#cancelPause = () => {
        timer.cancel();
        resolve();
      };
    });
    this.#cancelPause = undefined;
    if (this.#isClosed) throw new Stopped();
  }
}

/** Aborts a pass when the scrubber is closed. */
class Stopped extends Error {}
