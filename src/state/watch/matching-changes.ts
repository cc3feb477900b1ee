/** Finds the changes that each watch group sees, among those of one catch-up round. */
import { compareKeys, type Key } from "#base";
import type { ChangeRef } from "./events.ts";
import type { WatchGroup } from "./watch.ts";

/** Sorting the changes by key costs about as much as comparing all of them for this many groups. */
const UNSORTED_GROUPS_MAX = 8;

export class MatchingChanges {
  readonly #refs: readonly ChangeRef[];
  readonly #byGroup = new Map<WatchGroup, readonly ChangeRef[]>();
  /** Changes of the same key are in the order of their revisions. */
  #byKey: readonly ChangeRef[] | undefined;

  constructor(refs: readonly ChangeRef[]) {
    this.#refs = refs;
  }

  /** The group's changes, in the order in which they were made. */
  of(group: WatchGroup): readonly ChangeRef[] {
    return this.#byGroup.getOrInsertComputed(group, () =>
      this.#candidates(group).filter((ref) => group.holds(ref.change.key) && group.sees(ref)),
    );
  }

  #candidates({ shape: { key, end } }: WatchGroup): readonly ChangeRef[] {
    if (this.#byGroup.size < UNSORTED_GROUPS_MAX) return this.#refs;
    const byKey = (this.#byKey ??= this.#refs.toSorted((a, b) =>
      compareKeys(a.change.key, b.change.key),
    ));
    const [lo, hi] = [firstFrom(byKey, key), firstFrom(byKey, end === "" ? `${key}\0` : end)];
    if (hi - lo > byKey.length / UNSORTED_GROUPS_MAX) return this.#refs;
    return byKey
      .slice(lo, hi)
      .sort((a, b) => a.revision - b.revision || a.change.sub - b.change.sub);
  }
}

/** The position of the first change whose key is at least `key`. */
function firstFrom(byKey: readonly ChangeRef[], key: Key): number {
  let low = 0;
  for (let high = byKey.length; low < high;) {
    const middle = (low + high) >>> 1;
    if ((byKey[middle] as ChangeRef).change.key < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
