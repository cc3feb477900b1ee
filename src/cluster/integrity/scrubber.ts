/**
 * Periodically reads the store and the WAL at a low rate and verifies their checksums, so that
 * corruption is found while peers still have good copies.
 *
 * The first pass starts shortly after startup, and later ones hourly. A small store takes seconds.
 */
import type { Backend } from "#backend";
import { errorText, toError } from "#base";
import type { Clock, Disk, Logger, Timer, Timers } from "#io";
import { type GrowingLog, verifyLog } from "#wal";
import { isDamage } from "./damage.ts";

/** Bytes verified per read. A pause follows each read, so scrubbing uses at most 1.5% of a core. */
const SLICE_BYTES = 128 * 1024;
const PAUSE_MS = 64;
const PAUSE_FACTOR = 64;
/** Caps the pause between reads, so that a scrub still finishes on a busy CPU. */
const PAUSE_MS_MAX = 256;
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
  /** Totals since startup. */
  bytes = 0;
  passes = 0;
  readonly #options: ScrubberOptions;
  #timer: Timer | undefined;
  #cancelPause: (() => void) | undefined;
  #sliceBeganMs = 0;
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

  /** Never rejects. */
  async #run(): Promise<void> {
    const { clock } = this.#options;
    const beganMs = clock.monotonicMs();
    this.#sliceBeganMs = beganMs;
    const isIntact = (await this.#verifyStore()) && (await this.#verifyWal());
    if (isIntact && !this.#isClosed) this.passes += 1;
    const tookMs = clock.monotonicMs() - beganMs;
    this.#schedule(isIntact ? Math.max(RETRY_MS, PERIOD_MS - tookMs) : RETRY_MS);
  }

  async #verifyStore(): Promise<boolean> {
    const { backend, onStoreDamage } = this.#options;
    let lo: Buffer = Buffer.alloc(0);
    for (;;) {
      const scanned = backend();
      try {
        const { bytes, next } = await scanned.verify(lo, SLICE_BYTES);
        if (bytes > 0 || next !== undefined) await this.#pause(bytes);
        if (next === undefined) return true;
        lo = next;
      } catch (error) {
        // If the store was replaced meanwhile, the error does not concern the new one.
        if (this.#isClosed || scanned !== backend()) return false;
        if (isDamage(error)) onStoreDamage(error);
        else this.#warn("cannot verify the store's checksums; retrying in a minute", error);
        return false;
      }
    }
  }

  async #verifyWal(): Promise<boolean> {
    const { disk, log, onLogDamage } = this.#options;
    if (this.#isClosed) return true;
    try {
      const rest = (bytes: number) => this.#pause(bytes);
      await verifyLog({ disk, log, windowBytes: SLICE_BYTES, rest });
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
    this.#options.logger.warn(message, { error: errorText(error) });
  }

  async #pause(bytes: number): Promise<void> {
    if (this.#isClosed) throw new Stopped();
    const { clock, timers } = this.#options;
    this.bytes += bytes;
    const tookMs = clock.monotonicMs() - this.#sliceBeganMs;
    const pauseMs = Math.min(PAUSE_MS_MAX, Math.max(PAUSE_MS, tookMs * PAUSE_FACTOR));
    await new Promise<void>((resolve) => {
      const timer = timers.after(pauseMs, resolve);
      this.#cancelPause = () => {
        timer.cancel();
        resolve();
      };
    });
    this.#cancelPause = undefined;
    this.#sliceBeganMs = clock.monotonicMs();
    if (this.#isClosed) throw new Stopped();
  }
}

/** Aborts a pass when the scrubber is closed. */
class Stopped extends Error {}
