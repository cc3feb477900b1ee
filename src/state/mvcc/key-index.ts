/**
 * The in-memory key index, which maps each key to its revisions since the last compaction. It holds
 * no values.
 *
 * Each key has an entry in a B+ tree and a slot, which is a small record with the key's bytes and
 * its newest revision. The older revisions of all keys are kept in one RevisionHistory.
 *
 * See docs/internals/storage.md.
 */
import { assert, type Key } from "#base";
import { DroppedRevisions } from "./dropped-revisions.ts";
import { KeySlots } from "./key-slots.ts";
import type { Leaf } from "./key-nodes.ts";
import { KeyTree, type KeyTreeLoader, type PartialCount } from "./key-tree.ts";
import { type Cut, RevisionHistory } from "./revision-history.ts";
import type { KeptTombstones } from "./types.ts";

/** Called with each key's slot during a walk over the index. Returns whether to continue. */
export type Visit = (slot: number) => boolean;

/** A revision above all others. Reading at it gives the latest state, even inside a transaction. */
export const LATEST = Number.MAX_SAFE_INTEGER;

/** Tree memory per key. A leaf of 64 keys takes a 512-byte page, an object and a separator. */
const TREE_BYTES_PER_KEY = 16;

export class KeyIndex {
  /**
   * `slots` holds each key's newest revision, and `history` its older ones. Both are public for the
   * checkpoint codec and the lease code.
   */
  readonly slots = new KeySlots();
  readonly history = new RevisionHistory();
  readonly #tree: KeyTree;
  readonly #cut: Cut = { head: 0, dropped: 0 };
  /** Revisions that compaction removed from the index, held until their records are deleted. */
  readonly dropped = new DroppedRevisions(this.history);
  /** The size of the tombstones that the latest `compact` pass kept. */
  kept: KeptTombstones = { indexBytes: 0, keyBytes: 0 };
  #keptRevision = -1;
  /** The last key that the running `compact` pass has visited; undefined once the pass is done. */
  #countedTo: Key | undefined;
  /**
   * The revisions and version that the last call of `locate`, `isNewest` or `put` found. They are
   * returned through these fields to avoid allocating an object per call.
   */
  main = 0;
  sub = 0;
  create = 0;
  version = 0;

  constructor() {
    this.#tree = new KeyTree(this.slots, (slot, revision) => this.#isLiveAt(slot, revision));
  }

  /** Keys with any revision, live or not. */
  get keys(): number {
    return this.#tree.size;
  }

  /** Keys that exist now. */
  get liveKeys(): number {
    return this.#tree.live;
  }

  /** The number of superseded revisions held. */
  get oldRevisions(): number {
    return this.history.count;
  }

  /** The memory that keys and revisions take. A compaction lowers it. */
  get usedBytes(): number {
    return this.slots.usedBytes + this.history.usedBytes + this.keys * TREE_BYTES_PER_KEY;
  }

  /** Adds a revision of `key`, and sets `create` and `version` for its record. */
  put(key: Key, main: number, sub: number, lease: bigint): void {
    const slot = this.#slotFor(key);
    const version = this.slots.version(slot);
    if (version === 0 && this.slots.main(slot) === this.#keptRevision) this.#revive(slot, key);
    this.create = version === 0 ? main : this.slots.create(slot);
    this.version = version + 1;
    this.#supersede(slot, main);
    this.slots.set(slot, main, sub, this.create, this.version);
    this.slots.setLease(slot, lease);
    this.#tree.touch(main, version === 0 ? 1 : 0);
  }

  /** Records the deletion of `key`. Returns false if the key is not live. */
  tombstone(key: Key, main: number, sub: number): boolean {
    if (!this.#tree.seek(key)) return false;
    const slot = this.#tree.leaf.slotAt(this.#tree.position);
    if (this.slots.version(slot) === 0) return false;
    this.#supersede(slot, main);
    this.slots.set(slot, main, sub, 0, 0);
    this.slots.setLease(slot, 0n);
    this.#tree.touch(main, -1);
    return true;
  }

  /** Adds a revision read from the store. Call in ascending order; version 0 = a tombstone. */
  restore(key: Key, revision: RestoredRevision): void {
    const slot = this.#slotFor(key);
    const { slots } = this;
    const before = slots.main(slot);
    if (before > revision.main || (before === revision.main && slots.sub(slot) >= revision.sub)) {
      return;
    }
    const wasLive = slots.version(slot) !== 0;
    this.#supersede(slot, revision.main);
    slots.set(slot, revision.main, revision.sub, revision.create, revision.version);
    slots.setLease(slot, revision.lease);
    const isLive = revision.version !== 0;
    this.#tree.touch(revision.main, (isLive ? 1 : 0) - (wasLive ? 1 : 0));
  }

  /** Whether `key` is live at `revision`. If so, sets `main` and `sub` to its record's revision. */
  locate(key: Key, revision: number): boolean {
    const slot = this.#tree.find(key);
    return slot !== -1 && this.locateSlot(slot, revision);
  }

  /**
   * The first revision >= `revision` that wrote or deleted a key in [lo, hi); undefined if none.
   * Returns `revision` if the range has more than `keysMax` keys.
   */
  nextChange(lo: Key, hi: Key, revision: number, keysMax: number): number | undefined {
    const { slots } = this;
    this.#tree.seek(lo);
    let leaf: Leaf | undefined = this.#tree.leaf;
    let position = this.#tree.position;
    let next: number | undefined;
    for (let left = keysMax; leaf !== undefined; leaf = leaf.next, position = 0) {
      for (; position < leaf.count; position += 1) {
        const slot = leaf.slotAt(position);
        if (slots.compare(slot, hi, 0) >= 0) return next;
        if (left === 0) return revision;
        left -= 1;
        const newest = slots.main(slot);
        if (newest < revision) continue;
        const older = this.history.next(slots.older(slot), revision);
        next = Math.min(next ?? newest, older === 0 ? newest : this.history.main(older));
      }
    }
    return next;
  }

  /**
   * Whether the revision that the last `locate` found is the key's newest. If so, sets `create` and
   * `version`.
   */
  isNewest(slot: number): boolean {
    if (this.slots.main(slot) !== this.main || this.slots.sub(slot) !== this.sub) return false;
    this.create = this.slots.create(slot);
    this.version = this.slots.version(slot);
    return true;
  }

  /** A key's slot (its address in KeySlots), or -1. Valid until the next compaction step. */
  slotOf(key: Key): number {
    return this.#tree.find(key);
  }

  lease(slot: number): bigint {
    return this.slots.lease(slot);
  }

  /**
   * Counts the keys in [lo, hi) that are live at `revision`. An undefined `hi` means no upper
   * bound.
   */
  count(lo: Key, hi: Key | undefined, revision: number): number {
    return this.countPart(lo, hi, revision, Number.POSITIVE_INFINITY).count;
  }

  /** Like `count`, but stops after `leavesMax` leaves that have changed since `revision`. */
  countPart(lo: Key, hi: Key | undefined, revision: number, leavesMax: number): PartialCount {
    if (this.isCurrent(revision)) return { count: this.#tree.countLive(lo, hi), next: undefined };
    return this.#tree.countLiveAt(lo, hi, revision, leavesMax);
  }

  /** Whether no key has changed after `revision`. */
  isCurrent(revision: number): boolean {
    return revision >= this.#tree.newest;
  }

  /**
   * Calls `visit` with the slot of each key of the range that is live at `revision`, in key order,
   * with `main` and `sub` set, until it returns false. The index must not change meanwhile. `skip`
   * is called for examined keys that are not live, and can also end the walk by returning false.
   */
  walk(lo: Key, hi: Key | undefined, revision: number, visit: Visit, skip?: Visit): void {
    const { slots } = this;
    this.#tree.seek(lo);
    let leaf: Leaf | undefined = this.#tree.leaf;
    let position = this.#tree.position;
    while (leaf !== undefined) {
      // Skip a leaf that has no live keys and has not changed since `revision`.
      const isSkippable: boolean = leaf.live === 0 && leaf.newest <= revision;
      const end = isSkippable ? 0 : leaf.count;
      // Only the leaf in which the range ends needs each of its keys compared.
      const endsHere =
        hi !== undefined && position < end && slots.compare(leaf.slotAt(end - 1), hi, 0) >= 0;
      for (; position < end; position += 1) {
        const slot = leaf.slotAt(position);
        if (endsHere && slots.compare(slot, hi, 0) >= 0) return;
        if (this.locateSlot(slot, revision) ? !visit(slot) : skip?.(slot) === false) return;
      }
      if (hi !== undefined && isSkippable && leaf.count > 0) {
        if (slots.compare(leaf.slotAt(0), hi, 0) >= 0) return;
      }
      leaf = leaf.next;
      position = 0;
    }
  }

  /**
   * Visits every live key of the range that has changed after `revision`, and some of their
   * neighbors, in key order. Returns false if `visit` ended the walk.
   */
  walkChanged(lo: Key, hi: Key | undefined, revision: number, visit: Visit): boolean {
    return this.#tree.walkChanged(lo, hi, revision, visit);
  }

  /** Like `walk`, from the last key of the range to its first. */
  walkBack(lo: Key, hi: Key | undefined, revision: number, visit: Visit, skip?: Visit): void {
    const tree = this.#tree;
    const { slots } = this;
    if (hi !== undefined) tree.seek(hi);
    let leaf: Leaf | undefined = hi === undefined ? tree.lastLeaf() : tree.leaf;
    let position = hi === undefined ? leaf.count : tree.position;
    while (leaf !== undefined) {
      const isSkippable: boolean = leaf.live === 0 && leaf.newest <= revision;
      for (position -= 1; !isSkippable && position >= 0; position -= 1) {
        const slot = leaf.slotAt(position);
        if (slots.compare(slot, lo, 0) < 0) return;
        if (this.locateSlot(slot, revision) ? !visit(slot) : skip?.(slot) === false) return;
      }
      if (isSkippable && leaf.count > 0 && slots.compare(leaf.slotAt(0), lo, 0) < 0) return;
      leaf = leaf.previous;
      position = leaf?.count ?? 0;
    }
  }

  /**
   * Compacts at most `keysMax` keys after `after` (undefined = from the first) at `revision`.
   * Dropped revisions are added to `dropped`. Returns the last key visited, or undefined at the
   * end.
   */
  compact(after: Key | undefined, revision: number, keysMax: number): Key | undefined {
    const { slots } = this;
    const removed: number[] = [];
    if (after === undefined) {
      this.kept = { indexBytes: 0, keyBytes: 0 };
      this.#keptRevision = -1;
    }
    const next = this.visitAfter(after, keysMax, (slot) => {
      if (this.#compactSlot(slot, revision)) removed.push(slot);
      return true;
    });
    for (const slot of removed) {
      this.#tree.remove(slots.key(slot));
      slots.release(slot);
    }
    this.#countedTo = next;
    return next;
  }

  /**
   * A compaction keeps the tombstone of a key that was deleted exactly at its `revision`. If this
   * is such a key, adds its size to `kept`.
   */
  countIfKept(slot: number, revision: number): void {
    if (this.slots.main(slot) !== revision || this.slots.version(slot) !== 0) return;
    this.#keptRevision = revision;
    this.#addToKept(slot, 1);
  }

  /**
   * Subtracts a key's size from the total of kept tombstones, because the key is being written
   * again. Does nothing if the running compaction has not counted the key yet.
   */
  #revive(slot: number, key: Key): void {
    if (this.#countedTo === undefined || key <= this.#countedTo) this.#addToKept(slot, -1);
  }

  #addToKept(slot: number, sign: 1 | -1): void {
    const { slots, kept } = this;
    kept.indexBytes += sign * (slots.bytesOf(slot) + TREE_BYTES_PER_KEY);
    kept.keyBytes += sign * slots.keyBytes(slot);
  }

  /**
   * One step of a pass over all keys, live or not: calls `visit` for those after `after` (undefined
   * = from the first) in their order, `keysMax` times or until it returns false. Returns the key to
   * resume after, or undefined at the end. `visit` must not add or remove keys.
   */
  visitAfter(
    after: Key | undefined,
    keysMax: number,
    visit: (slot: number) => boolean,
  ): Key | undefined {
    const tree = this.#tree;
    const isPassed = tree.seek(after ?? "") && after !== undefined;
    let leaf: Leaf | undefined = tree.leaf;
    let position = tree.position + (isPassed ? 1 : 0);
    for (let left = keysMax; leaf !== undefined; leaf = leaf.next, position = 0) {
      for (; position < leaf.count; position += 1) {
        const slot = leaf.slotAt(position);
        left -= 1;
        if (!visit(slot) || left <= 0) return this.slots.key(slot);
      }
    }
    return undefined;
  }

  /** Returns a loader that fills this empty index. Keys must be added to it in ascending order. */
  loader(): KeyTreeLoader {
    return this.#tree.loader();
  }

  verify(): void {
    this.#tree.verify();
  }

  #slotFor(key: Key): number {
    const tree = this.#tree;
    if (tree.seek(key)) return tree.leaf.slotAt(tree.position);
    const slot = this.slots.allocate(key);
    tree.insert(slot);
    return slot;
  }

  /** Moves a key's newest revision to its list of older revisions. */
  #supersede(slot: number, main: number): void {
    const { slots } = this;
    const before = slots.main(slot);
    assert(before <= main, "a key's revisions must ascend");
    if (before === 0) return;
    const isTombstone = slots.version(slot) === 0;
    const older = this.history.push(slots.older(slot), before, slots.sub(slot), isTombstone);
    slots.setOlder(slot, older);
  }

  /** Like `locate`, but takes the key's slot, which saves the lookup in the tree. */
  locateSlot(slot: number, revision: number): boolean {
    const { slots } = this;
    const main = slots.main(slot);
    if (main <= revision) {
      if (slots.version(slot) === 0) return false;
      this.main = main;
      this.sub = slots.sub(slot);
      return true;
    }
    const history = this.history;
    const node = history.find(slots.older(slot), revision);
    if (node === 0 || history.isTombstone(node)) return false;
    this.main = history.main(node);
    this.sub = history.sub(node);
    return true;
  }

  #isLiveAt(slot: number, revision: number): boolean {
    const { slots } = this;
    if (slots.main(slot) <= revision) return slots.version(slot) !== 0;
    const node = this.history.find(slots.older(slot), revision);
    return node !== 0 && !this.history.isTombstone(node);
  }

  /** Drops one key's compacted revisions. Returns true if the key has no revision left. */
  #compactSlot(slot: number, revision: number): boolean {
    const { slots } = this;
    const older = slots.older(slot);
    const main = slots.main(slot);
    if (main === revision) this.countIfKept(slot, revision);
    // One transaction can change a key twice, if it has an open-ended delete.
    if (main > revision || this.history.main(older) === revision) {
      if (older === 0) return false;
      this.history.cut(older, revision, this.#cut);
      slots.setOlder(slot, this.#cut.head);
      this.dropped.add(this.#cut.dropped);
      return false;
    }
    slots.setOlder(slot, 0);
    const isGone = slots.version(slot) === 0 && main < revision;
    this.dropped.add(isGone ? this.history.push(older, main, slots.sub(slot), true) : older);
    return isGone;
  }
}

export interface RestoredRevision {
  readonly main: number;
  readonly sub: number;
  readonly create: number;
  readonly version: number;
  readonly lease: bigint;
}
