/**
 * The latency of WAL syncs in the last 20 to 30 seconds. A slow disk completes few syncs, which
 * many earlier fast syncs would hide, so percentiles are computed for each 10-second slice.
 */
import type { Histogram } from "#base";

const SLICE_MS = 10_000;
const SLICES = 3;
/**
 * The threshold for a slow WAL sync. It is the first histogram bucket bound above 0.1 s, at which
 * the Prometheus alert for slow syncs fires.
 */
const SLOW_SECONDS = 0.128;
/**
 * A disk is reported as slow only after this many slow syncs, since any disk has an occasional slow
 * sync. A single sync longer than `STALL_SECONDS` is also enough.
 */
const SLOW_SYNCS_MIN = 3;
const STALL_SECONDS = 1.024;

export class RecentSyncs {
  readonly #histogram: Pick<Histogram, "bounds" | "counts">;
  /** The histogram's counts at the start of each slice, oldest first. */
  #starts: readonly Float64Array[];
  #nextSliceMs: number | undefined;

  constructor(histogram: Pick<Histogram, "bounds" | "counts">) {
    this.#histogram = histogram;
    this.#starts = [histogram.counts.slice()];
  }

  tick(nowMs: number): void {
    this.#nextSliceMs ??= nowMs + SLICE_MS;
    if (nowMs < this.#nextSliceMs) return;
    this.#nextSliceMs = nowMs + SLICE_MS;
    this.#starts = [...this.#starts, this.#histogram.counts.slice()].slice(-SLICES);
  }

  /**
   * The 99th percentile of sync latency in the slowest recent slice, rounded up to a histogram
   * bucket bound. Undefined if there were no syncs.
   */
  get p99Seconds(): number | undefined {
    const all = this.#slices().flatMap((counts) => {
      let left = 0.99 * counts.reduce((sum, count) => sum + count, 0);
      return left === 0 ? [] : this.#boundOf(counts.findIndex((count) => (left -= count) <= 0));
    });
    return all.length === 0 ? undefined : Math.max(...all);
  }

  get isSlow(): boolean {
    const p99Seconds = this.p99Seconds ?? 0;
    if (p99Seconds < SLOW_SECONDS) return false;
    const slow = this.#slices().flatMap((counts) =>
      counts.filter((_, at) => this.#boundOf(at) >= SLOW_SECONDS),
    );
    return p99Seconds > STALL_SECONDS || slow.reduce((sum, one) => sum + one) >= SLOW_SYNCS_MIN;
  }

  #slices(): number[][] {
    return this.#starts.map((start, at) => {
      const end = this.#starts[at + 1] ?? this.#histogram.counts;
      return Array.from(end, (count, bucket) => count - (start[bucket] as number));
    });
  }

  #boundOf(bucket: number): number {
    return this.#histogram.bounds[bucket] ?? Number.POSITIVE_INFINITY;
  }
}
