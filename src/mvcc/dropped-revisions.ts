/**
 * Revisions that a compaction dropped, sorted by revision until their records are deleted.
 *
 * The index gives them up in key order; deleted in that order, each batch would touch pages all
 * over the store and rewrite most of it. In order of revision each page is rewritten about once.
 * The nodes of the history are relinked for it, so sorting takes next to no memory. They are sorted
 * into buckets of revisions first, and each bucket into groups of neighbors when its turn comes.
 *
 * Invariant: puts of a bucket leave before its tombstones, lower buckets before higher ones. So a
 *   tombstone goes after all that it hides, and a crash in between brings no key back to life.
 */
import { assert } from "../base/index.ts";
import type { RevisionHistory } from "./revision-history.ts";

/** Main revisions in one bucket. */
const BUCKET_BITS = 12;
/** Sub-revisions in one group: a transaction may have millions. */
const GROUP_BITS = 8;
/** Revisions that are put into groups for the cost of deleting one record. */
const GROUPED_PER_RECORD = 16;

export type DropRecord = (main: number, sub: number, isTombstone: boolean) => void;

export class DroppedRevisions {
  readonly #history: RevisionHistory;
  /** Twice the bucket, plus one for tombstones, to the first node. */
  readonly #heads = new Map<number, number>();
  /** Lists as they were cut off, not sorted yet. */
  readonly #unsorted: number[] = [];
  /** Keys of `#heads`, highest first; empty while sorting. */
  #order: number[] = [];
  /** What is not in `#groups` yet of the bucket that is being released. */
  #ungrouped = 0;
  /** That bucket's groups, to their first nodes. */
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

  /** Takes a list over from the index. */
  add(head: number): void {
    if (head !== 0) this.#unsorted.push(head);
  }

  /** Sorts at most `max` revisions; returns what is left of `max`. */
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

  /** Gives at most `max` revisions out and forgets them. All must be sorted. */
  release(max: number, drop: DropRecord): void {
    const history = this.#history;
    if (this.#order.length === 0) this.#order = [...this.#heads.keys()].sort((a, b) => b - a);
    let groupingLeft = max * GROUPED_PER_RECORD;
    for (let budget = max; budget > 0; ) {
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
      assert(bucket !== undefined, "revisions are sorted before they are released");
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
