/**
 * Decides whether a resource grows under a steady load.
 *
 * The check needs a run of at least half an hour, and slower leaks need longer runs.
 */

export interface Growth {
  /** Medians of the second and the last third of the samples. The first third is the warm-up. */
  readonly before: number;
  readonly after: number;
  readonly isGrowing: boolean;
}

/** Garbage collection and WAL purging make a sawtooth, whose median still varies a little. */
const TOLERANCE = 1.1;

/**
 * `slack` is the absolute increase that never counts, in the unit of the samples. `tolerance` is
 * the factor that is allowed in addition.
 */
export function growthOf(samples: readonly number[], slack: number, tolerance = TOLERANCE): Growth {
  const third = Math.floor(samples.length / 3);
  if (third === 0) throw new RangeError(`${samples.length} samples are too few to measure growth`);
  const before = median(samples.slice(-2 * third, -third));
  const after = median(samples.slice(-third));
  return { before, after, isGrowing: after > before * tolerance + slack };
}

function median(samples: readonly number[]): number {
  return samples.toSorted((a, b) => a - b)[samples.length >> 1] as number;
}
