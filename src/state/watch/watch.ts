/**
 * A watch, and the group of all watches with the same range, filters and prev_kv setting.
 *
 * The watches of a group receive identical event bytes, so each event is encoded once per group and
 * then only passed to each watch.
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
  cancelTooLarge(watch: Watch, revision: number): void;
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
   * The watch's cursor. Invariant: all of the watch's events below this revision have been sent,
   * and no later event has. The cursor may lag behind the store's revision if no change in between
   * matches the watch.
   */
  nextRevision: number;
  /** The lowest revision from which the client would resume, given the responses sent so far. */
  resumeRevision = 0;
  /** Position in `group.synced`; -1 while the watch is behind. */
  syncedPosition = -1;
  /** Position in `stream.behind`; -1 while the watch is synced. */
  behindPosition = -1;
  isClosed = false;
  /** Whether events were sent since the last progress notification was due. */
  wasActive = false;
  /** Whether a progress notification is due but could not be sent yet. */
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

  /**
   * Whether the watch is open but neither synced nor behind, because it is new or is moving between
   * those two states.
   */
  get isUnplaced(): boolean {
    return !this.isClosed && this.syncedPosition < 0 && this.behindPosition < 0;
  }
}
