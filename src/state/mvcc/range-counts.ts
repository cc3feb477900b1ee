/**
 * Counts the keys of ranges at old revisions without a long pause.
 *
 * Such a count reads every leaf of the index that has changed since that revision, and each page of
 * a paginated list needs the count of all remaining keys. A long count therefore runs in slices,
 * and results are cached: the count for the next page is the previous page's count minus the keys
 * between the two.
 *
 * Invariant: the count of a range at a past revision never changes. It is meaningless once that
 * revision is compacted, so callers check for compaction afterwards.
 */
import type { Key, Wait } from "#base";
import type { KeyIndex } from "./key-index.ts";

/** How many index leaves a count reads between yields: about a millisecond of work. */
const SLICE_LEAVES = 64;
const KEPT_MAX = 64;

interface Count {
  readonly lo: Key;
  readonly hi: Key | undefined;
  readonly revision: number;
  readonly count: number;
}

export class RangeCounts {
  readonly #index: KeyIndex;
  readonly #yieldToLoop: () => Promise<void>;
  /** Cached counts, oldest first. */
  readonly #kept: Count[] = [];
  /**
   * Resolves when the last queued count is done. Long counts run one after another, with one slice
   * per event-loop turn.
   */
  #last: Promise<void> = Promise.resolve();

  constructor(index: KeyIndex, yieldToLoop: () => Promise<void>) {
    this.#index = index;
    this.#yieldToLoop = yieldToLoop;
  }

  /**
   * Counts the keys in [lo, hi) that are live at `revision`. An undefined `hi` means no upper
   * bound. Fast if `prepare` has just cached the result.
   */
  count(lo: Key, hi: Key | undefined, revision: number): number {
    if (this.#index.isCurrent(revision)) return this.#index.count(lo, hi, revision);
    const slices = this.#slices(lo, hi, revision);
    for (;;) {
      const slice = slices.next();
      if (slice.done === true) return slice.value;
    }
  }

  /**
   * Computes a count in slices and caches it. Set `isUrgent` if a write waits for the count, which
   * then runs without waiting for the queued counts.
   */
  prepare(lo: Key, hi: Key | undefined, revision: number, isUrgent = false): Wait {
    if (this.#index.isCurrent(revision)) return undefined;
    if (this.#slices(lo, hi, revision).next().done === true) return undefined;
    // Start over when this count's turn comes, since an earlier count may have cached its range.
    const run = async (): Promise<void> => {
      const slices = this.#slices(lo, hi, revision);
      do await this.#yieldToLoop();
      while (slices.next().done !== true);
    };
    return isUrgent ? run() : (this.#last = this.#last.then(run));
  }

  *#slices(lo: Key, hi: Key | undefined, revision: number): Generator<void, number, void> {
    const base = this.#nearestBefore(lo, hi, revision);
    if (base?.lo === lo) return base.count;
    const end = base === undefined ? hi : lo;
    let counted = 0;
    for (let from = base?.lo ?? lo; ;) {
      const { count, next } = this.#index.countPart(from, end, revision, SLICE_LEAVES);
      counted += count;
      if (next === undefined) break;
      from = next;
      yield;
    }
    const count = base === undefined ? counted : base.count - counted;
    // A paginated list needs only its latest count, so replace the count of the previous page.
    const replaced = base === undefined ? -1 : this.#kept.indexOf(base);
    if (replaced >= 0 || this.#kept.length === KEPT_MAX)
      this.#kept.splice(Math.max(0, replaced), 1);
    this.#kept.push({ lo, hi, revision, count });
    return count;
  }

  #nearestBefore(lo: Key, hi: Key | undefined, revision: number): Count | undefined {
    let nearest: Count | undefined;
    for (const kept of this.#kept) {
      if (kept.revision !== revision || kept.hi !== hi || kept.lo > lo) continue;
      if (nearest === undefined || kept.lo > nearest.lo) nearest = kept;
    }
    return nearest;
  }
}
