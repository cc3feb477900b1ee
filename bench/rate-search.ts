/** The search for the highest rate that a server sustains, in few steps. */

export interface RateStep {
  readonly rate: number;
  readonly isSustained: boolean;
  /** Responses per second. */
  readonly throughput: number;
}

/** The search ends when a sustained and a failed rate are this close. */
const PRECISION = 1.1;

export function highestSustained(steps: readonly RateStep[]): number {
  return Math.max(0, ...steps.filter((step) => step.isSustained).map((step) => step.rate));
}

/** The rate to try after at least one step, or undefined if the search is over. */
export function nextRate(steps: readonly RateStep[]): number | undefined {
  const low = highestSustained(steps);
  const [high] = steps.filter((step) => step.rate > low).toSorted((a, b) => a.rate - b.rate);
  if (high === undefined) return 2 * low;
  // An overloaded server shows its capacity, and the answer is a little below that.
  if (low === 0)
    return Math.ceil(Math.max(high.rate / 10, 0.7 * Math.min(high.rate, high.throughput)));
  return high.rate <= low * PRECISION ? undefined : Math.round(Math.sqrt(low * high.rate));
}
