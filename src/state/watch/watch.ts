/**
 * One watch, and the group of all watches that ask for the same thing.
 *
 * Watches of a group see the same events in the same bytes, so an event costs a group one encoding
 * and each of its watches one call.
 */
import { assert, type Key } from "#base";
import type { WatchId } from "#wire";
import type { ChangeRef } from "./events.ts";
import type { WatchSink } from "./types.ts";

export interface WatchShape {
  readonly key: Key;
  /** "" = only `key`; OPEN_END = from `key` on; else [key, end). */
  readonly end: Key;
  readonly dropsPuts: boolean;
  readonly dropsDeletes: boolean;
  readonly hasPrevKv: boolean;
}

export interface FragmentedResponse {
  readonly watch: Watch;
  /** The header revision of every fragment. */
  readonly revision: number;
  /** Events still to be sent, at least one. */
  eventsLeft: number;
  /** Position of the next change to read. */
  main: number;
  sub: number;
}

/** The stream that a watch belongs to, as the code that delivers events sees it. */
export interface WatchOwner {
  readonly sink: WatchSink;
  readonly isBlocked: boolean;
  hasCapacity: boolean;
  sentRevision: number;
  fragmented: FragmentedResponse | undefined;
  beginFragments(watch: Watch, first: ChangeRef, count: number, revision: number): void;
  cancelCompacted(watch: Watch): void;
  /** Marks the watch as lagging, so that it gets its next events from history. */
  fallBehind(watch: Watch): void;
  removeBehind(watch: Watch): void;
}

export class WatchGroup {
  readonly shape: WatchShape;
  /** Watches that get new events as they come, in no particular order. */
  readonly synced: Watch[] = [];
  /** The number of watches in the group, including those that are behind. */
  watchCount = 0;
  /** Changes that this group sees in the batch being built. Empty between batches. */
  collected: ChangeRef[] = [];

  constructor(shape: WatchShape) {
    this.shape = shape;
  }

  sees(ref: ChangeRef): boolean {
    return ref.change.type === "put" ? !this.shape.dropsPuts : !this.shape.dropsDeletes;
  }

  holds(key: Key): boolean {
    const { key: lo, end } = this.shape;
    return end === "" ? key === lo : key >= lo && key < end;
  }

  addSynced(watch: Watch): void {
    assert(watch.isUnplaced, "watch: an open watch must be either synced or behind");
    watch.syncedPosition = this.synced.length;
    this.synced.push(watch);
  }

  /**
   * Removes a watch from `synced` by moving the last watch into its place. A loop that removes
   * watches must therefore run backwards.
   */
  removeSynced(watch: Watch): void {
    const position = watch.syncedPosition;
    if (position < 0) return;
    const last = this.synced.pop() as Watch;
    if (last !== watch) {
      this.synced[position] = last;
      last.syncedPosition = position;
    }
    watch.syncedPosition = -1;
  }
}

export class Watch {
  readonly id: WatchId;
  readonly stream: WatchOwner;
  readonly group: WatchGroup;
  readonly isFragmenting: boolean;
  readonly wantsProgress: boolean;
  /**
   * The cursor. Invariant: each event of this watch below it has been sent, none at or above it.
   * It may lag behind the store as long as nothing in between concerns this watch.
   */
  nextRevision: number;
  /** The lowest revision from which the client would resume, given the responses sent so far. */
  resumeRevision = 0;
  /** Position in `group.synced`; -1 while the watch is behind. */
  syncedPosition = -1;
  /** Position in `stream.behind`; -1 while the watch is synced. */
  behindPosition = -1;
  isClosed = false;
  /** Events were sent since the last progress notification was due. */
  wasActive = false;
  /** A progress notification is due and could not be sent yet. */
  isProgressDue = false;

  constructor(
    id: WatchId,
    stream: WatchOwner,
    group: WatchGroup,
    nextRevision: number,
    options: { readonly isFragmenting: boolean; readonly wantsProgress: boolean },
  ) {
    this.id = id;
    this.stream = stream;
    this.group = group;
    this.nextRevision = nextRevision;
    this.isFragmenting = options.isFragmenting;
    this.wantsProgress = options.wantsProgress;
  }

  /** Open, but neither synced nor behind: it is new, or moves from one state to the other. */
  get isUnplaced(): boolean {
    return !this.isClosed && this.syncedPosition < 0 && this.behindPosition < 0;
  }
}
