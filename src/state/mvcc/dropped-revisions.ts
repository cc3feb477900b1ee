/**
 * Revisions that a compaction dropped, sorted by revision until their records are deleted.
 *
 * The index yields them in key order. Deleting in that order would touch pages all over the store
 * in every batch; in revision order, each page is rewritten about once. Sorting relinks the history
 * nodes, so it needs almost no memory. Nodes go into buckets of revisions first, and each bucket is
 * split into groups of adjacent revisions when it is released.
 *
 * Invariant: lower buckets are released first, and a bucket's puts before its tombstones. So a
 *   tombstone outlasts the puts that it hides, and a crash in between cannot resurrect a key.
 */
import { assert } from "#base";
import type { RevisionHistory } from "./revision-history.ts";

/** log2 of the main revisions per bucket. */
const BUCKET_BITS = 12;
/** log2 of the sub-revisions per group. A transaction may have millions. */
const GROUP_BITS = 8;
/** Grouping this many revisions costs about as much as deleting one record. */
const GROUPED_PER_RECORD = 16;

export type DropRecord = (main: number, sub: number, isTombstone: boolean) => void;

export class DroppedRevisions {
  readonly #history: RevisionHistory;
  /** Maps 2 * bucket (+ 1 for tombstones) to the first node of its list. */
  readonly #heads = new Map<number, number>();
  /** Heads of the lists that are not sorted yet. */
  readonly #unsorted: number[] = [];
  /** The keys of `#heads`, highest first; empty while sorting. */
  #order: number[] = [];
  /** Linked list of the current bucket's revisions that are not sorted into `#groups` yet. */
  #ungrouped = 0;
  /** Maps each group of the current bucket to its first node. */
  readonly #groups = new Map<number, number>();
  /** Keys of `#groups`, highest first; empty while grouping. */
  #groupOrder: number[] = [];

  constructor(history: RevisionHistory) {
    this.#history = history;
  }

  get isSorted(): boolean {
    return this.#unsorted.length === 0;
  }

  get isEmpty(): boolean {
    return this.isSorted && this.#heads.size === 0 && this.#groups.size === 0;
  }

  /** Takes ownership of a list of revisions that the key index has dropped. */
  add(head: number): void {
    if (head !== 0) this.#unsorted.push(head);
  }

  /** Sorts at most `max` revisions into buckets. Returns `max` minus the number sorted. */
  sort(max: number): number {
    const history = this.#history;
    this.#order.length = 0;
    let budget = max;
    while (budget > 0) {
      const node = this.#unsorted.pop();
      if (node === undefined) break;
      const next = history.older(node);
      if (next !== 0) this.#unsorted.push(next);
      const isTombstone = history.isTombstone(node);
      const bucket =
        2 * Math.floor(history.main(node) / (1 << BUCKET_BITS)) + (isTombstone ? 1 : 0);
      history.relink(node, this.#heads.get(bucket) ?? 0);
      this.#heads.set(bucket, node);
      budget -= 1;
    }
    return budget;
  }

  /** Passes at most `max` revisions to `drop` and frees them. Sorting must be complete. */
  release(max: number, drop: DropRecord): void {
    const history = this.#history;
    if (this.#order.length === 0) this.#order = [...this.#heads.keys()].sort((a, b) => b - a);
    let groupingLeft = max * GROUPED_PER_RECORD;
    for (let budget = max; budget > 0;) {
      const group = this.#groupOrder.at(-1);
      if (group === undefined) {
        if (groupingLeft === 0 || this.isEmpty) return;
        groupingLeft = this.#groupNextBucket(groupingLeft);
        continue;
      }
      let node = this.#groups.get(group) as number;
      for (; node !== 0 && budget > 0; budget -= 1) {
        drop(history.main(node), history.sub(node), history.isTombstone(node));
        node = history.release(node);
      }
      if (node !== 0) this.#groups.set(group, node);
      else this.#groups.delete(this.#groupOrder.pop() as number);
    }
  }

  /** Groups at most `max` revisions of the lowest bucket; returns what is left of `max`. */
  #groupNextBucket(max: number): number {
    const history = this.#history;
    if (this.#ungrouped === 0) {
      const bucket = this.#order.pop();
      assert(bucket !== undefined, "revisions must be sorted before they are released");
      this.#ungrouped = this.#heads.get(bucket) as number;
      this.#heads.delete(bucket);
    }
    let budget = max;
    for (; this.#ungrouped !== 0 && budget > 0; budget -= 1) {
      const node = this.#ungrouped;
      const main = history.main(node) % (1 << BUCKET_BITS);
      const group = main * 2 ** (31 - GROUP_BITS) + (history.sub(node) >>> GROUP_BITS);
      this.#ungrouped = history.older(node);
      history.relink(node, this.#groups.get(group) ?? 0);
      this.#groups.set(group, node);
    }
    if (this.#ungrouped === 0) this.#groupOrder = [...this.#groups.keys()].sort((a, b) => b - a);
    return budget;
  }
}
