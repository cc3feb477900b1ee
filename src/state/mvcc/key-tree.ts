/**
 * An ordered map from key to slot number: a B+tree that also tracks, for each subtree, the number
 * of live keys and the newest revision. Counting a range costs two descents, and a count at an old
 * revision walks only the subtrees that changed since.
 *
 * Slots hold the keys' bytes; separators are strings. Appending to the last leaf leaves it full
 * instead of splitting it in half. Read next: key-nodes.ts, key-slots.ts.
 *
 * Invariant: `live` = live keys below the node; `newest` >= the main revision of each key below it.
 * Invariant: `liveBefore` = keys below the node that are live at revision `newest` - 1, if known.
 *   While a large delete is applied, readers count at that revision.
 * Invariant: separators[i] <= every key of children[i + 1], and greater than every key of
 * children[i].
 */
import { assert, type Key } from "#base";
import {
  appendSlot,
  Branch,
  CHILDREN_MAX,
  FANOUT,
  insertAt,
  insertEntry,
  insertSeparator,
  Leaf,
  moveEntries,
  type Node,
  NodePages,
  refreshBranch,
  removeEntry,
  searchBranch,
  searchLeaf,
  setFences,
  UNCOUNTED,
  verifyHeads,
} from "./key-nodes.ts";
import type { KeySlots } from "./key-slots.ts";

/**
 * A node with fewer entries than this is merged with a neighbor, if together they have at most
 * MERGED_MAX entries.
 */
const SPARSE = 16;
const MERGED_MAX = 48;
/** Entries per bulk-loaded node. Leaves space so that the first inserts do not split every node. */
const LOADED = 56;

export interface KeyTreeLoader {
  add(slot: number, main: number): void;
  finish(): void;
}

export interface PartialCount {
  readonly count: number;
  /** The first key that was not counted; undefined if the count is complete. */
  readonly next: Key | undefined;
}

interface CountJob {
  readonly revision: number;
  leavesLeft: number;
  next: Key | undefined;
}

export class KeyTree {
  readonly #slots: KeySlots;
  readonly #isLiveAt: (slot: number, revision: number) => boolean;
  readonly #pages = new NodePages();
  #root: Node = new Leaf(this.#pages.take());
  /** The number of keys in the tree, including deleted keys. */
  size = 0;
  /** Where the last `seek` ended. */
  leaf: Leaf;
  position = 0;
  /**
   * The branches that the last `seek` passed, and the child taken in each. Only the first `#depth`
   * elements are valid.
   */
  readonly #path: Branch[] = [];
  readonly #pathPositions: number[] = [];
  #depth = 0;

  constructor(slots: KeySlots, isLiveAt: (slot: number, revision: number) => boolean) {
    this.#slots = slots;
    this.#isLiveAt = isLiveAt;
    this.leaf = this.#root as Leaf;
    setFences(this.leaf, slots, undefined, undefined);
  }

  get live(): number {
    return this.#root.live;
  }

  get newest(): number {
    return this.#root.newest;
  }

  /**
   * Sets `leaf` and `position` to the first entry with a key >= `key`, and returns true on an exact
   * match. `position` may be one past the leaf's last entry.
   */
  seek(key: Key): boolean {
    const path = this.#path;
    const positions = this.#pathPositions;
    let depth = 0;
    let node = this.#root;
    while (!node.isLeaf) {
      const position = searchBranch(node, key);
      path[depth] = node;
      positions[depth] = position;
      depth += 1;
      node = node.children[position] as Node;
    }
    this.#depth = depth;
    this.leaf = node;
    const found = searchLeaf(node, this.#slots, key);
    this.position = found < 0 ? ~found : found;
    return found >= 0;
  }

  /** The slot of `key`, or -1. */
  find(key: Key): number {
    return this.seek(key) ? this.leaf.slotAt(this.position) : -1;
  }

  /**
   * Records that the key found by the last `seek` changed at revision `main`. Adds `liveChange` to
   * the live key count of each node on the path to that key.
   */
  touch(main: number, liveChange: number): void {
    const path = this.#path;
    for (let depth = 0; depth < this.#depth; depth += 1) {
      touchNode(path[depth] as Branch, main, liveChange);
    }
    touchNode(this.leaf, main, liveChange);
  }

  /**
   * Inserts the key of `slot`, without counting it as live. Call right after a `seek` that did not
   * find the key.
   */
  insert(slot: number): void {
    const leaf = this.leaf;
    const slots = this.#slots;
    const position = this.position;
    this.size += 1;
    if (leaf.count < FANOUT) {
      insertEntry(leaf, slots, position, slot);
      return;
    }
    const isAppend = leaf.next === undefined && position === leaf.count;
    const middle = isAppend ? position : FANOUT / 2;
    const right = new Leaf(this.#pages.take());
    const isAllLive = leaf.live === leaf.count;
    moveEntries(leaf, middle, right);
    // Avoid counting the new leaf's live keys if possible: each entry read is a cache miss.
    right.live = isAllLive ? right.count : this.#countLeaf(right, right.count);
    leaf.live -= right.live;
    leaf.liveBefore = UNCOUNTED;
    const isRight = position > middle || isAppend;
    if (isRight) insertEntry(right, slots, position - middle, slot);
    else insertEntry(leaf, slots, position, slot);
    right.newest = leaf.newest;
    right.next = leaf.next;
    right.previous = leaf;
    if (right.next !== undefined) right.next.previous = right;
    leaf.next = right;
    const low = slots.key(right.slotAt(0));
    setFences(leaf, slots, this.#lowFence(this.#depth), low);
    setFences(right, slots, low, this.#highFence(this.#depth));
    this.#insertChild(low, leaf, right);
    // Seek again, because the split may have invalidated the path that the last seek recorded.
    this.seek(slots.key(slot));
  }

  /** Removes a key that is not live. */
  remove(key: Key): void {
    const isFound = this.seek(key);
    assert(isFound, "the key to remove must be in the tree");
    const leaf = this.leaf;
    removeEntry(leaf, this.position);
    this.size -= 1;
    if (leaf.count < SPARSE && this.#depth > 0) this.#rebalance(this.#depth - 1);
  }

  /** Counts the live keys with lo <= key < hi. An undefined `hi` means no upper bound. */
  countLive(lo: Key, hi: Key | undefined): number {
    const below = hi === undefined ? this.#root.live : this.#liveBelow(hi);
    return Math.max(0, below - this.#liveBelow(lo));
  }

  /** Counts the live keys of a range at an old revision, reading at most `leavesMax` leaves. */
  countLiveAt(lo: Key, hi: Key | undefined, revision: number, leavesMax: number): PartialCount {
    const job: CountJob = { revision, leavesLeft: leavesMax, next: undefined };
    const count = this.#countAt(this.#root, lo, hi, job);
    return { count, next: job.next };
  }

  /**
   * Calls `visit` in key order for the live keys of [lo, hi) in each leaf that has changed after
   * `revision`. Stops and returns false if `visit` returns false.
   */
  walkChanged(
    lo: Key,
    hi: Key | undefined,
    revision: number,
    visit: (slot: number) => boolean,
  ): boolean {
    const walk = (node: Node, from: Key | undefined, to: Key | undefined): boolean => {
      if (node.newest <= revision || node.live === 0) return true;
      if (node.isLeaf) {
        const end = to === undefined ? node.count : this.#lowerBound(node, to);
        for (let at = from === undefined ? 0 : this.#lowerBound(node, from); at < end; at += 1) {
          const slot = node.slotAt(at);
          if (this.#slots.version(slot) !== 0 && !visit(slot)) return false;
        }
        return true;
      }
      const first = from === undefined ? 0 : searchBranch(node, from);
      const last = to === undefined ? node.children.length - 1 : searchBranch(node, to);
      for (let at = first; at <= last; at += 1) {
        const child = node.children[at] as Node;
        if (!walk(child, at === first ? from : undefined, at === last ? to : undefined)) {
          return false;
        }
      }
      return true;
    };
    return walk(this.#root, lo, hi);
  }

  /** The leftmost leaf. Following `next` from it visits all entries. */
  firstLeaf(): Leaf {
    let node = this.#root;
    while (!node.isLeaf) node = node.children[0] as Node;
    return node;
  }

  lastLeaf(): Leaf {
    let node = this.#root;
    while (!node.isLeaf) node = node.children[node.children.length - 1] as Node;
    return node;
  }

  /** Bulk-loads an empty tree with ascending entries. `finish` builds the branches. */
  loader(): KeyTreeLoader {
    assert(this.size === 0, "only an empty tree may be loaded");
    const leaves: Leaf[] = [];
    let leaf: Leaf | undefined;
    let low: Key | undefined;
    let size = 0;
    return {
      add: (slot, main) => {
        if (leaf === undefined || leaf.count === LOADED) {
          const next = new Leaf(this.#pages.take());
          next.previous = leaf;
          if (leaf !== undefined) {
            leaf.next = next;
            const high = this.#slots.key(slot);
            setFences(leaf, this.#slots, low, high);
            low = high;
          }
          leaf = next;
          leaves.push(leaf);
        }
        appendSlot(leaf, slot);
        if (leaf.newest < main) leaf.newest = main;
        if (this.#slots.version(slot) !== 0) leaf.live += 1;
        size += 1;
      },
      finish: () => {
        if (leaf === undefined) return;
        setFences(leaf, this.#slots, low, undefined);
        this.size = size;
        this.#root = this.#buildBranches(leaves);
        this.leaf = this.firstLeaf();
      },
    };
  }

  /** Checks the invariants of the whole tree; for tests. */
  verify(): void {
    let leaf: Leaf | undefined;
    let entries = 0;
    const visit = (node: Node, lo: Key | undefined, hi: Key | undefined): void => {
      verifyHeads(node, this.#slots, lo, hi);
      if (!node.isLeaf) {
        assert(
          node.children.length === node.separators.length + 1,
          "a branch must have one more child than separators",
        );
        let live = 0;
        node.children.forEach((child, at) => {
          visit(child, at === 0 ? lo : node.separators[at - 1], node.separators[at] ?? hi);
          live += child.live;
          assert(child.newest <= node.newest, "a node's newest revision must cover its children");
        });
        assert(live === node.live, "a branch's live count must be the sum of its children's");
        return;
      }
      assert(leaf === undefined || leaf.next === node, "leaves must be linked in order");
      assert(node.previous === leaf, "leaves must be linked backwards");
      leaf = node;
      entries += node.count;
      assert(
        node.live === this.#countLeaf(node, node.count),
        "a leaf's live count must match its keys",
      );
      for (let at = 0; at < node.count; at += 1) {
        const key = this.#slots.key(node.slotAt(at));
        assert(at === 0 || this.#slots.key(node.slotAt(at - 1)) < key, "keys must ascend");
        assert(lo === undefined || key >= lo, "a key must not be below its lower separator");
        assert(hi === undefined || key < hi, "a key must be below its upper separator");
      }
    };
    visit(this.#root, undefined, undefined);
    assert(entries === this.size, "size must equal the number of entries");
  }

  /** Counts the live keys among the leaf's first `end` entries. */
  #countLeaf(leaf: Leaf, end: number): number {
    let count = 0;
    for (let at = 0; at < end; at += 1) {
      if (this.#slots.version(leaf.slotAt(at)) !== 0) count += 1;
    }
    return count;
  }

  #liveBelow(key: Key): number {
    this.seek(key);
    let count = this.#countLeaf(this.leaf, this.position);
    for (let depth = 0; depth < this.#depth; depth += 1) {
      const { children } = this.#path[depth] as Branch;
      const position = this.#pathPositions[depth] as number;
      for (let at = 0; at < position; at += 1) count += (children[at] as Node).live;
    }
    return count;
  }

  #countAt(node: Node, lo: Key | undefined, hi: Key | undefined, job: CountJob): number {
    const { revision } = job;
    if (lo === undefined && hi === undefined) {
      if (node.newest <= revision) return node.live;
      if (node.newest === revision + 1 && node.liveBefore !== UNCOUNTED) return node.liveBefore;
    }
    let count = 0;
    if (node.isLeaf) {
      const first = lo === undefined ? 0 : this.#lowerBound(node, lo);
      const end = hi === undefined ? node.count : this.#lowerBound(node, hi);
      if (job.leavesLeft <= 0 && first < end) {
        job.next = this.#slots.key(node.slotAt(first));
        return 0;
      }
      job.leavesLeft -= 1;
      for (let at = first; at < end; at += 1) {
        if (this.#isLiveAt(node.slotAt(at), revision)) count += 1;
      }
      return count;
    }
    const first = lo === undefined ? 0 : searchBranch(node, lo);
    const last = hi === undefined ? node.children.length - 1 : searchBranch(node, hi);
    for (let at = first; at <= last && job.next === undefined; at += 1) {
      const child = node.children[at] as Node;
      const childLo = at === first ? lo : undefined;
      count += this.#countAt(child, childLo, at === last ? hi : undefined, job);
    }
    return count;
  }

  #lowerBound(leaf: Leaf, key: Key): number {
    const found = searchLeaf(leaf, this.#slots, key);
    return found < 0 ? ~found : found;
  }

  /** The lower key bound of the node at `depth` on the last seek's path; undefined if unbounded. */
  #lowFence(depth: number): Key | undefined {
    for (let above = depth - 1; above >= 0; above -= 1) {
      const position = this.#pathPositions[above] as number;
      if (position > 0) return (this.#path[above] as Branch).separators[position - 1];
    }
    return undefined;
  }

  /** The upper key bound of the node at `depth` on the last seek's path; undefined if unbounded. */
  #highFence(depth: number): Key | undefined {
    for (let above = depth - 1; above >= 0; above -= 1) {
      const { separators } = this.#path[above] as Branch;
      const position = this.#pathPositions[above] as number;
      if (position < separators.length) return separators[position];
    }
    return undefined;
  }

  /** Recomputes the cached key bytes of a child of the branch at `depth`, for its new bounds. */
  #refenceChild(depth: number, position: number): void {
    const { separators, children } = this.#path[depth] as Branch;
    const low = position > 0 ? separators[position - 1] : this.#lowFence(depth);
    const high = separators[position] ?? this.#highFence(depth);
    setFences(children[position] as Node, this.#slots, low, high);
  }

  /** Inserts `right` after `left`, splitting branches up the path of the last seek. */
  #insertChild(separator: Key, left: Node, right: Node): void {
    let low = separator;
    let before = left;
    let added = right;
    for (let depth = this.#depth - 1; depth >= 0; depth -= 1) {
      const branch = this.#path[depth] as Branch;
      const position = this.#pathPositions[depth] as number;
      insertAt(branch.children, position + 1, added);
      if (branch.children.length <= CHILDREN_MAX) {
        insertSeparator(branch, position, low);
        return;
      }
      insertAt(branch.separators, position, low);
      const isAppend = position + 2 === branch.children.length;
      const middle = isAppend ? branch.children.length - 2 : branch.children.length >>> 1;
      const sibling = new Branch(
        this.#pages.take(),
        branch.separators.splice(middle),
        branch.children.splice(middle),
      );
      low = branch.separators.pop() as Key;
      setFences(branch, this.#slots, this.#lowFence(depth), low);
      setFences(sibling, this.#slots, low, this.#highFence(depth));
      for (const child of sibling.children) sibling.live += child.live;
      branch.live -= sibling.live;
      branch.liveBefore = UNCOUNTED;
      sibling.newest = branch.newest;
      before = branch;
      added = sibling;
    }
    const root = new Branch(this.#pages.take(), [low], [before, added]);
    setFences(root, this.#slots, undefined, undefined);
    root.live = before.live + added.live;
    root.newest = Math.max(before.newest, added.newest);
    this.#root = root;
  }

  /** Joins the sparse child on the path at `depth` with a neighbour, or removes it when empty. */
  #rebalance(depth: number): void {
    const branch = this.#path[depth] as Branch;
    const position = this.#pathPositions[depth] as number;
    const left = position > 0 ? position - 1 : position;
    const first = branch.children[left] as Node;
    const second = branch.children[left + 1];
    if (second !== undefined && sizeOf(first) + sizeOf(second) <= MERGED_MAX) {
      if (first.isLeaf && second.isLeaf) {
        moveEntries(second, 0, first);
        first.next = second.next;
        if (first.next !== undefined) first.next.previous = first;
      } else if (!first.isLeaf && !second.isLeaf) {
        const between = branch.separators[left] as Key;
        first.separators = first.separators.concat([between], second.separators);
        first.children = first.children.concat(second.children);
      }
      this.#pages.give(second);
      first.live += second.live;
      first.liveBefore = UNCOUNTED;
      first.newest = Math.max(first.newest, second.newest);
      branch.children.splice(left + 1, 1);
      branch.separators.splice(left, 1);
      refreshBranch(branch);
      this.#refenceChild(depth, left);
    } else if (sizeOf(branch.children[position] as Node) === 0) {
      this.#dropEmpty(depth, position);
    }
    if (depth === 0) {
      while (!this.#root.isLeaf && this.#root.children.length === 1) {
        this.#pages.give(this.#root);
        this.#root = this.#root.children[0] as Node;
      }
      return;
    }
    if (branch.children.length < SPARSE) this.#rebalance(depth - 1);
  }

  /** Removes an empty node whose neighbor is too full to merge with. An only child stays. */
  #dropEmpty(depth: number, position: number): void {
    const branch = this.#path[depth] as Branch;
    if (branch.children.length === 1) return;
    const child = branch.children[position] as Node;
    if (child.isLeaf) {
      if (child.previous !== undefined) child.previous.next = child.next;
      if (child.next !== undefined) child.next.previous = child.previous;
    }
    this.#pages.give(child);
    branch.children.splice(position, 1);
    const beside = position === 0 ? 0 : position - 1;
    branch.separators.splice(beside, 1);
    refreshBranch(branch);
    this.#refenceChild(depth, beside);
  }

  /** Builds the branch levels over `leaves`, and returns the root. */
  #buildBranches(leaves: readonly Leaf[]): Node {
    let level: readonly Node[] = leaves;
    let lows = leaves.map((leaf) => this.#slots.key(leaf.slotAt(0)));
    while (level.length > 1) {
      const above: Node[] = [];
      const aboveLows: Key[] = [];
      for (let at = 0; at < level.length; at += LOADED) {
        const separators = lows.slice(at + 1, at + LOADED);
        const branch = new Branch(this.#pages.take(), separators, level.slice(at, at + LOADED));
        setFences(branch, this.#slots, at === 0 ? undefined : lows[at], lows[at + LOADED]);
        for (const child of branch.children) {
          branch.live += child.live;
          branch.newest = Math.max(branch.newest, child.newest);
        }
        above.push(branch);
        aboveLows.push(lows[at] as Key);
      }
      level = above;
      lows = aboveLows;
    }
    return level[0] as Node;
  }
}

function touchNode(node: Node, main: number, liveChange: number): void {
  if (main > node.newest) {
    node.liveBefore = node.live;
    node.newest = main;
  } else if (main < node.newest) node.liveBefore = UNCOUNTED;
  node.live += liveChange;
}

function sizeOf(node: Node): number {
  return node.isLeaf ? node.count : node.children.length;
}
