/**
 * Delivers new changes to synced watches.
 *
 * Changes wait here until the end of the apply batch, so that several revisions share one response.
 * Delivery of a batch can pause and resume while the next one accumulates, so a burst costs each
 * watcher a few large responses instead of many small ones.
 */
import type { RevisionChanges } from "#mvcc";
import type { Delivery } from "./delivery.ts";
import type { DiskWaits } from "./disk-waits.ts";
import { ChangeRef, type EventList, EventLists } from "./events.ts";
import type { GroupIndex } from "./group-index.ts";
import type { Watch, WatchGroup } from "./watch.ts";
import type { WatchedStore } from "./types.ts";

/** Limits of the queue. Above them, all watches switch to reading from history. */
export const PENDING_CHANGES_MAX = 10_000;
export const PENDING_BYTES_MAX = 16 * 1024 * 1024;

interface Batch {
  readonly lo: number;
  readonly hi: number;
  readonly changes: readonly RevisionChanges[];
  readonly groups: readonly WatchGroup[];
  /** The changes that each group sees. They are encoded only when the group is served. */
  readonly refs: readonly (readonly ChangeRef[])[];
  readonly shared: EventLists;
  /**
   * The indexes of the next group and watch to serve. Groups are visited first to last, and the
   * watches of a group last to first.
   */
  groupAt: number;
  watchAt: number;
}

export class LiveQueue {
  readonly #store: WatchedStore;
  readonly #index: GroupIndex;
  readonly #delivery: Delivery;
  readonly #waits: DiskWaits;
  readonly #fallBehind: (watch: Watch) => void;
  readonly #bytesMax: number;
  #pending: RevisionChanges[] = [];
  #pendingBytes = 0;
  pendingChanges = 0;
  #batch: Batch | undefined;
  /** The revision up to which every synced watch has been sent its events. */
  deliveredRevision: number;
  /**
   * The last revision whose delivery has begun. A lagging watch whose cursor is past this revision
   * can switch to live delivery.
   */
  handedRevision: number;

  constructor(
    store: WatchedStore,
    index: GroupIndex,
    delivery: Delivery,
    waits: DiskWaits,
    fallBehind: (watch: Watch) => void,
    budgetBytes = PENDING_BYTES_MAX,
  ) {
    this.#bytesMax = Math.min(budgetBytes, PENDING_BYTES_MAX);
    this.#store = store;
    this.#index = index;
    this.#delivery = delivery;
    this.#waits = waits;
    this.#fallBehind = fallBehind;
    this.deliveredRevision = store.currentRevision;
    this.handedRevision = store.currentRevision;
  }

  get isEmpty(): boolean {
    return this.#batch === undefined && this.#pending.length === 0;
  }

  /** Whether `step` can do anything now. */
  get hasWork(): boolean {
    return !this.isEmpty && !this.#waits.isWaiting;
  }

  /** The newest revision given to `push` or `pass`. */
  get lastRevision(): number {
    return this.#pending.at(-1)?.revision ?? this.handedRevision;
  }

  /** Queues a revision's changes. Returns false on overflow; the caller must then call `reset`. */
  push(changes: RevisionChanges): boolean {
    this.#pending.push(changes);
    if (changes.unlisted !== undefined) return false;
    this.pendingChanges += changes.changes.length;
    for (const change of changes.changes) this.#pendingBytes += change.record.length;
    return this.pendingChanges <= PENDING_CHANGES_MAX && this.#pendingBytes <= this.#bytesMax;
  }

  /** The changes that some synced watch may not have been sent yet. */
  undelivered(): RevisionChanges[] {
    return [...(this.#batch?.changes ?? []), ...this.#pending];
  }

  /** Advances to `revision` without delivering anything. */
  pass(revision: number): void {
    this.deliveredRevision = revision;
    this.handedRevision = revision;
  }

  /**
   * Empties the queue. The caller must mark synced watches as behind from the returned revision.
   */
  reset(): number {
    const lo = this.#batch?.lo ?? this.#pending[0]?.revision ?? this.deliveredRevision + 1;
    this.pass(this.lastRevision);
    this.#batch = undefined;
    this.#clearPending();
    return lo;
  }

  /** Delivers for about `workMax` units, and returns the work done. */
  step(workMax: number): number {
    let work = 0;
    while (work < workMax && !this.#waits.isWaiting) {
      if (this.#batch === undefined) {
        this.#batch = this.#take();
        if (this.#batch === undefined) return work;
        if (this.#store.isCold && this.#waits.forPrevious([...new Set(this.#batch.refs.flat())])) {
          return work;
        }
      }
      work += this.#deliverBatch(this.#batch, workMax - work);
      if (this.#batch !== undefined && this.#batch.groupAt >= this.#batch.groups.length) {
        this.deliveredRevision = this.#batch.hi;
        this.#batch = undefined;
      }
    }
    return work;
  }

  #clearPending(): void {
    this.#pending = [];
    this.#pendingBytes = 0;
    this.pendingChanges = 0;
  }

  #take(): Batch | undefined {
    const pending = this.#pending;
    const first = pending[0];
    if (first === undefined) return undefined;
    const groups: WatchGroup[] = [];
    for (const { revision, changes } of pending) {
      for (const change of changes) this.#index.collect(new ChangeRef(change, revision), groups);
    }
    const refs = groups.map((group) => {
      const { collected } = group;
      group.collected = [];
      return collected;
    });
    this.#clearPending();
    const hi = (pending[pending.length - 1] as RevisionChanges).revision;
    this.handedRevision = hi;
    const watchAt = (groups[0]?.synced.length ?? 0) - 1;
    const shared = new EventLists(this.#store);
    return { lo: first.revision, hi, changes: pending, groups, refs, shared, groupAt: 0, watchAt };
  }

  /**
   * Sends a batch to its watches, for about `workMax` units, and returns the work done. If the
   * store throws, the batch keeps its position.
   */
  #deliverBatch(batch: Batch, workMax: number): number {
    let work = 1;
    while (batch.groupAt < batch.groups.length) {
      const { synced, shape } = batch.groups[batch.groupAt] as WatchGroup;
      const refs = batch.refs[batch.groupAt] as readonly ChangeRef[];
      const list = batch.shared.of(refs, shape.hasPrevKv);
      // Iterate backwards, because removing a watch moves the last watch into its place. A watch
      // may be visited twice or be added meanwhile, but its cursor prevents duplicate events.
      for (; batch.watchAt >= 0; batch.watchAt -= 1) {
        if (work >= workMax) return work;
        const watch = synced[batch.watchAt];
        if (watch === undefined) continue;
        work += 1;
        this.#deliverTo(watch, list, batch.hi);
      }
      batch.groupAt += 1;
      batch.watchAt = (batch.groups[batch.groupAt]?.synced.length ?? 0) - 1;
    }
    return work;
  }

  #deliverTo(watch: Watch, list: EventList, revision: number): void {
    if (watch.nextRevision > revision) return;
    if (watch.stream.isBlocked) {
      if (watch.nextRevision < list.firstRevision) watch.nextRevision = list.firstRevision;
      this.#fallBehind(watch);
    } else if (!this.#delivery.send(watch, list, revision)) {
      this.#fallBehind(watch);
    }
  }
}
