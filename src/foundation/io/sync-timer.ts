/**
 * Measures how long fsync calls take, and separates the time spent on the disk from the time spent
 * waiting for a CPU.
 *
 * Otherwise a starved member would appear to have a slow disk. The correction is not exact: a wait
 * can overlap the disk's work, and a pause of the whole process is attributed to the disk.
 */
import { exponentialBounds, Histogram } from "#base";
import type { Clock } from "./time.ts";

/**
 * The time that threads wait for a CPU is measured from a baseline reading. A new baseline is taken
 * before a sync if the last one is older than this. A recent baseline is more precise, but taking
 * one is expensive. The short `alert` age therefore applies only for ALERT_MS after a slow sync.
 */
const AGE_MS_MAX = { usual: 10_000, alert: 50 };
const ALERT_MS = 30_000;
/** A slow sync's CPU wait is ignored if it is less than this share of the sync's duration. */
const CPU_SHARE_MIN = 0.25;
const BOUNDS = exponentialBounds(0.001, 2, 14);

/** Measures the duration of syncs. The syncs must not overlap. */
export class SyncTimer {
  /** From the start of each sync until the event loop saw its end. */
  readonly totalSeconds = new Histogram(BOUNDS);
  /** The duration of each sync, minus the time that it waited for a CPU. */
  readonly diskSeconds = new Histogram(BOUNDS);
  /** The time spent waiting for a CPU. Only slow syncs with a significant wait are recorded. */
  readonly cpuWaitSeconds = new Histogram(BOUNDS);
  /** Whether the system reported how long the last slow sync waited for a CPU. */
  isCpuWaitKnown = false;
  readonly #slowMs: number;
  #cpuWaitMs: (() => number | undefined) | undefined;
  #measuredSinceMs = Number.NEGATIVE_INFINITY;
  #alertUntilMs = Number.NEGATIVE_INFINITY;

  constructor(slowMs: number) {
    this.#slowMs = slowMs;
  }

  /** Records the start of a sync. Pass the returned time to `end`. */
  start(clock: Clock): number {
    const nowMs = clock.monotonicMs();
    const ageMsMax = nowMs < this.#alertUntilMs ? AGE_MS_MAX.alert : AGE_MS_MAX.usual;
    if (nowMs - this.#measuredSinceMs <= ageMsMax) return nowMs;
    this.#cpuWaitMs = clock.measureCpuWait?.();
    this.#measuredSinceMs = clock.monotonicMs();
    return this.#measuredSinceMs;
  }

  /** Records the end of a sync, and returns its total duration in milliseconds. */
  end(clock: Clock, startMs: number): number {
    const nowMs = clock.monotonicMs();
    const totalMs = nowMs - startMs;
    const cpuMs = totalMs > this.#slowMs ? this.#endSlow(totalMs, nowMs) : 0;
    this.totalSeconds.observe(totalMs / 1000);
    this.diskSeconds.observe((totalMs - cpuMs) / 1000);
    return totalMs;
  }

  /** Handles the end of a slow sync. Returns the milliseconds that it spent waiting for a CPU. */
  #endSlow(totalMs: number, nowMs: number): number {
    this.#alertUntilMs = nowMs + ALERT_MS;
    const waitMs = this.#cpuWaitMs?.();
    this.isCpuWaitKnown = waitMs !== undefined;
    // If the measurement began long before the sync, prorate the CPU wait by the sync's duration.
    const share = Math.min(1, (totalMs + AGE_MS_MAX.alert) / (nowMs - this.#measuredSinceMs));
    const cpuMs = Math.min(totalMs, share * (waitMs ?? 0));
    if (cpuMs < CPU_SHARE_MIN * totalMs) return 0;
    this.cpuWaitSeconds.observe(cpuMs / 1000);
    return cpuMs;
  }
}
