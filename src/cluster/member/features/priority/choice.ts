/** Decides when, and to which member, leader priorities transfer leadership. Pure. */

/* All times are in election timeouts. */

/** A member must be healthy for this long before it gets leadership. */
const SETTLE_TIMEOUTS = 3;
/**
 * How long a member that gave up leadership must wait to get it back. This equals the minimum
 * interval between leadership transfers caused by a slow disk.
 */
const RESIGNED_TIMEOUTS = 60;
/**
 * A member that keeps failing as leader must stay healthy for longer before it gets leadership
 * again. Each failure after the first multiplies that wait by this factor, up to
 * BACKOFF_TIMEOUTS_MAX.
 */
const BACKOFF_FACTOR = 4;
const BACKOFF_TIMEOUTS_MAX = 300;
/** A member's failures are forgotten after this long without another. */
export const FORGET_TIMEOUTS = 600;

/** A voter that is healthy and caught up now. */
export interface Candidate {
  readonly id: bigint;
  readonly priority: number;
  /** How long the voter has been continuously healthy, in election timeouts. */
  readonly healthyTimeouts: number;
  /**
   * How often the voter recently lost leadership to a lower-priority member, or failed to take it.
   */
  readonly failures: number;
  /**
   * Whether the voter handed over leadership but is still running, as when it is shutting down or
   * its disk is slow.
   */
  readonly hasResigned: boolean;
}

/** The candidate to transfer leadership to now, if any. */
export function chooseLeader(
  ownPriority: number,
  candidates: readonly Candidate[],
): Candidate | undefined {
  // Wait for a better candidate that is about to be ready, so that leadership moves only once.
  const [best] = candidates
    .filter((one) => one.priority > ownPriority && !isInBackoff(one))
    .sort((a, b) => b.priority - a.priority || timeoutsLeft(a) - timeoutsLeft(b));
  return best !== undefined && timeoutsLeft(best) <= 0 ? best : undefined;
}

/** Whether failures or a resignation make the candidate wait longer than SETTLE_TIMEOUTS. */
export function isInBackoff(candidate: Candidate): boolean {
  return timeoutsLeft(candidate) > SETTLE_TIMEOUTS;
}

export function timeoutsLeft({ healthyTimeouts, failures, hasResigned }: Candidate): number {
  const backoff = SETTLE_TIMEOUTS * BACKOFF_FACTOR ** Math.max(0, failures - 1);
  const wait = Math.min(backoff, BACKOFF_TIMEOUTS_MAX);
  return Math.max(wait, hasResigned ? RESIGNED_TIMEOUTS : 0) - healthyTimeouts;
}
