/** Times syncs, and tells the wait for the disk from that for a CPU (docs/internals/health.md). */
import { exponentialBounds, Histogram } from "#base";
import type { Clock } from "./time.ts";

/** The age at which the measurement of CPU waits starts again: as a rule, and after a slow sync. */
const AGE_MS_MAX = { usual: 10_000, alert: 50 };
const ALERT_MS = 30_000;
/** A smaller share of a slow sync does not explain it. */
const CPU_SHARE_MIN = 0.25;
const BOUNDS = exponentialBounds(0.001, 2, 14);

/** One sync at a time. */
export class SyncTimer {
  /** From the start of each sync until the event loop saw its end. */
  readonly totalSeconds = new Histogram(BOUNDS);
  /** The same without `cpuWaitSeconds`. */
  readonly diskSeconds = new Histogram(BOUNDS);
  /** Has only the slow syncs that waited for a CPU. */
  readonly cpuWaitSeconds = new Histogram(BOUNDS);
  /** Whether the system told how long the last slow sync waited for a CPU. */
  isCpuWaitKnown = false;
  readonly #slowMs: number;
  #cpuWaitMs: (() => number | undefined) | undefined;
  #measuredSinceMs = Number.NEGATIVE_INFINITY;
  #alertUntilMs = Number.NEGATIVE_INFINITY;

  constructor(slowMs: number) {
    this.#slowMs = slowMs;
  }

  /** Returns the time to pass to `end`. */
  start(clock: Clock): number {
    const nowMs = clock.monotonicMs();
    const ageMsMax = nowMs < this.#alertUntilMs ? AGE_MS_MAX.alert : AGE_MS_MAX.usual;
    if (nowMs - this.#measuredSinceMs <= ageMsMax) return nowMs;
    this.#cpuWaitMs = clock.measureCpuWait?.();
    this.#measuredSinceMs = clock.monotonicMs();
    return this.#measuredSinceMs;
  }

  /** Returns the total in milliseconds. */
  end(clock: Clock, startMs: number): number {
    const nowMs = clock.monotonicMs();
    const totalMs = nowMs - startMs;
    const cpuMs = totalMs > this.#slowMs ? this.#endSlow(totalMs, nowMs) : 0;
    this.totalSeconds.observe(totalMs / 1000);
    this.diskSeconds.observe((totalMs - cpuMs) / 1000);
    return totalMs;
  }

  /** Returns how much of the sync was a wait for a CPU. */
  #endSlow(totalMs: number, nowMs: number): number {
    this.#alertUntilMs = nowMs + ALERT_MS;
    const waitMs = this.#cpuWaitMs?.();
    this.isCpuWaitKnown = waitMs !== undefined;
    // If the measurement began long before the sync, the sync gets its share.
    const share = Math.min(1, (totalMs + AGE_MS_MAX.alert) / (nowMs - this.#measuredSinceMs));
    const cpuMs = Math.min(totalMs, share * (waitMs ?? 0));
    if (cpuMs < CPU_SHARE_MIN * totalMs) return 0;
    this.cpuWaitSeconds.observe(cpuMs / 1000);
    return cpuMs;
  }
}
