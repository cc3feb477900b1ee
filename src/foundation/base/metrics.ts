/**
 * Metrics as plain objects. Each module creates and updates its own, and they get their names at
 * scrape time. There is no global registry, so several members can run in one process.
 */
export class Counter {
  value = 0;

  add(amount = 1): void {
    this.value += amount;
  }
}

/**
 * A histogram with fixed, ascending upper bounds and an implicit +Inf bucket. The caller chooses
 * the unit, usually seconds.
 */
export class Histogram {
  readonly bounds: readonly number[];
  /** Observations per bucket, not cumulative: one count for each bound, and one for +Inf. */
  readonly counts: Float64Array;
  sum = 0;
  count = 0;

  constructor(bounds: readonly number[]) {
    this.bounds = bounds;
    this.counts = new Float64Array(bounds.length + 1);
  }

  observe(value: number): void {
    let bucket = 0;
    while (bucket < this.bounds.length && value > (this.bounds[bucket] as number)) bucket += 1;
    this.counts[bucket] = (this.counts[bucket] as number) + 1;
    this.sum += value;
    this.count += 1;
  }
}

/** `count` bounds from `start`, each `factor` times the one before. */
export function exponentialBounds(start: number, factor: number, count: number): number[] {
  return Array.from({ length: count }, (_, position) => start * factor ** position);
}
