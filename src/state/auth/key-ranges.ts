/** A set of keys, built from permissions, that answers whether it contains a whole range. */
import type { Key } from "#base";
import { type Interval, PermissionTree } from "./permission-tree.ts";

/** As in etcd's API: `rangeEnd` "" means the one key, and "\0" every key from `key` on. */
export interface KeyRange {
  readonly key: Key;
  readonly rangeEnd: Key;
}

/** Sorts after every key, because a key's characters are bytes (0 to 255). */
const INFINITY = "\u0100";

function endOf(key: Key, rangeEnd: Key): Key {
  if (rangeEnd === "") return `${key}\0`;
  return rangeEnd === "\0" ? INFINITY : rangeEnd;
}

export class KeyRanges {
  /** Sorted half-open intervals that neither overlap nor touch. */
  readonly #intervals: { readonly start: Key; end: Key }[] = [];
  readonly #permissions: readonly Interval[];
  /** Built lazily, when an empty or inverted range is first checked. */
  #tree: PermissionTree | undefined;

  constructor(ranges: readonly KeyRange[]) {
    this.#permissions = ranges.map(({ key, rangeEnd }) => ({
      start: key === "" ? INFINITY : key,
      end: endOf(key, rangeEnd),
    }));
    const sorted = this.#permissions
      // etcd 3.4 stored permissions with empty or inverted ranges, which grant nothing.
      .filter(({ start, end }) => start < end)
      .sort((a, b) => (a.start < b.start ? -1 : Number(a.start > b.start)));
    for (const interval of sorted) {
      const last = this.#intervals.at(-1);
      if (last === undefined || last.end < interval.start) this.#intervals.push({ ...interval });
      else if (last.end < interval.end) last.end = interval.end;
    }
  }

  /** Whether the set covers the range. As in etcd, even an empty range needs access to `key`. */
  contains(key: Key, rangeEnd: Key): boolean {
    if (endOf(key, rangeEnd) <= key) {
      this.#tree ??= new PermissionTree(this.#permissions);
      return this.#tree.grantsEmptyRange(key, rangeEnd);
    }
    const intervals = this.#intervals;
    let lo = 0;
    let hi = intervals.length;
    while (lo < hi) {
      const middle = (lo + hi) >>> 1;
      if ((intervals[middle]?.start ?? "") <= key) lo = middle + 1;
      else hi = middle;
    }
    const end = lo === 0 ? undefined : intervals[lo - 1]?.end;
    if (end === undefined || end <= key) return false;
    return rangeEnd === "" || endOf(key, rangeEnd) <= end;
  }
}
