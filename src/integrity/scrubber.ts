/**
 * Reads store and log again and again, at a rate that nobody feels, so that what rotted is found
 * while others still have it (each record has a checksum, verified whenever it is read).
 *
 * A pass begins a while after the start and then once an hour; a small store takes seconds of it.
 */
import type { Backend } from "../backend/index.ts";
import { toError } from "../base/index.ts";
import type { Clock, Disk, Timer, Timers } from "../io/index.ts";
import { type GrowingLog, verifyLog } from "../wal/index.ts";
import { isDamage } from "./damage.ts";

/** One slice, or one larger value, and the rest after it: no more than 1.5 % of a core ... */
const SLICE_BYTES = 128 * 1024;
const REST_MS = 64;
const REST_SHARE = 64;
/** ... where the processor is not so busy that a pass would never end. */
const REST_MS_MAX = 256;
const FIRST_PASS_MS = 5_000;
const PERIOD_MS = 3_600_000;
/** After damage that nobody could mend. */
const RETRY_MS = 60_000;
/** What the process or its machine lacks at the moment: that says nothing of a file. */
const SHORTAGES: ReadonlySet<unknown> = new Set(["EMFILE", "ENFILE", "ENOMEM", "EAGAIN"]);

export interface ScrubberOptions {
  /** The one of now: it may be replaced during a pass. */
  readonly backend: () => Backend;
  readonly log: GrowingLog;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly timers: Timers;
  /** From the start to the first pass; 5 s when missing. */
  readonly firstPassMs?: number | undefined;
  readonly onStoreDamage: (error: Error) => void;
  readonly onLogDamage: (error: Error) => void;
}

export class Scrubber {
  /** Since the start. */
  bytes = 0;
  passes = 0;
  readonly #options: ScrubberOptions;
  #timer: Timer | undefined;
  #resting: (() => void) | undefined;
  #sliceBeganMs = 0;
  #pass: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(options: ScrubberOptions) {
    this.#options = options;
    this.#plan(options.firstPassMs ?? FIRST_PASS_MS);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#resting?.();
    await this.#pass;
  }

  #plan(delayMs: number): void {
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
    const isSound = (await this.#store()) && (await this.#log());
    if (isSound && !this.#isClosed) this.passes += 1;
    const tookMs = clock.monotonicMs() - beganMs;
    this.#plan(isSound ? Math.max(RETRY_MS, PERIOD_MS - tookMs) : RETRY_MS);
  }

  async #store(): Promise<boolean> {
    const { backend, onStoreDamage } = this.#options;
    let lo: Buffer = Buffer.alloc(0);
    for (;;) {
      const asked = backend();
      try {
        const { bytes, next } = await asked.verify(lo, SLICE_BYTES);
        if (bytes > 0 || next !== undefined) await this.#rest(bytes);
        if (next === undefined) return true;
        lo = next;
      } catch (error) {
        // What was wrong with a store that is replaced by now says nothing of the new one.
        if (isDamage(error) && !this.#isClosed && asked === backend()) onStoreDamage(error);
        return false;
      }
    }
  }

  async #log(): Promise<boolean> {
    const { disk, log, onLogDamage } = this.#options;
    if (this.#isClosed) return true;
    try {
      const rest = (bytes: number) => this.#rest(bytes);
      await verifyLog({ disk, log, windowBytes: SLICE_BYTES, rest });
      return true;
    } catch (error) {
      if (error instanceof Stopped) return true;
      if (SHORTAGES.has((error as { code?: unknown }).code)) return false;
      onLogDamage(toError(error));
      return false;
    }
  }

  async #rest(bytes: number): Promise<void> {
    if (this.#isClosed) throw new Stopped();
    const { clock, timers } = this.#options;
    this.bytes += bytes;
    const tookMs = clock.monotonicMs() - this.#sliceBeganMs;
    const restMs = Math.min(REST_MS_MAX, Math.max(REST_MS, tookMs * REST_SHARE));
    await new Promise<void>((resolve) => {
      const timer = timers.after(restMs, resolve);
      this.#resting = () => {
        timer.cancel();
        resolve();
      };
    });
    this.#resting = undefined;
    this.#sliceBeganMs = clock.monotonicMs();
    if (this.#isClosed) throw new Stopped();
  }
}

/** Ends a pass in the middle. */
class Stopped extends Error {}
