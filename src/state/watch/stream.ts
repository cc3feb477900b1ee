/**
 * One client's Watch stream: its watches, and which of them are behind.
 *
 * Covers WA-01 to WA-09, WA-12, WA-13.
 */
import { assert, type Key, OPEN_END } from "#base";
import { errors } from "#errors";
import type { WatchCreateRequest, WatchId } from "#wire";
import type { ChangeRef } from "./events.ts";
import type { StreamPosition, WatchSink, WatchStream } from "./types.ts";
import {
  type FragmentedResponse,
  Watch,
  type WatchGroup,
  type WatchOwner,
  type WatchShape,
} from "./watch.ts";

const FILTER_NOPUT = 0;
const FILTER_NODELETE = 1;

/** What a stream needs of the hub that it belongs to. */
export interface StreamHost {
  readonly currentRevision: number;
  readonly compactRevision: number;
  /** The revision up to which every synced watch has been sent its events. */
  readonly deliveredRevision: number;
  /** The first revision from `lo` on that may concern a watch. */
  nextChange(shape: WatchShape, lo: number): number;
  groupOf(shape: WatchShape): WatchGroup;
  dropGroup(group: WatchGroup): void;
  /** Tells the hub that the stream may have watches to catch up or a progress request to answer. */
  wake(stream: HubStream): void;
  /** Queues the stream for catch-up, after one of its watches fell behind during a step. */
  enqueue(stream: HubStream): void;
  progressWanted(stream: HubStream): void;
  streamClosed(stream: HubStream): void;
  watchCountChanged(by: number): void;
  /** Adjusts the count of watches that are behind plus unfinished fragmented responses. */
  historyReadersChanged(by: number): void;
}

export class HubStream implements WatchStream, WatchOwner {
  readonly sink: WatchSink;
  readonly progressJitterMs: number;
  /** The watches that are catching up on past events, in no particular order. */
  readonly behind: Watch[] = [];
  /** Watches with progress_notify. */
  readonly progressing = new Set<Watch>();
  #hasCapacity = true;
  isClosed = false;
  /** Whether the stream is in the hub's queue of streams with lagging watches. */
  isQueued = false;
  /** The highest header revision sent so far. Progress notifications never go below it. */
  sentRevision = 0;
  /**
   * The revision that must be delivered before the pending progress request is answered; 0 if no
   * request is pending.
   */
  progressTarget = 0;
  /** The revision of the last response to a progress request. */
  progressRevision = 0;
  nextProgressMs = 0;
  #fragmented: FragmentedResponse | undefined = undefined;
  readonly #host: StreamHost;
  readonly #watches = new Map<WatchId, Watch>();
  #nextId = 0;

  constructor(host: StreamHost, sink: WatchSink, progressJitterMs: number) {
    this.#host = host;
    this.sink = sink;
    this.progressJitterMs = progressJitterMs;
  }

  /** Whether the sink can take more events. Once false, it stays false until `ready` is called. */
  get hasCapacity(): boolean {
    if (this.#hasCapacity && !this.isClosed && !this.sink.hasCapacity()) this.#hasCapacity = false;
    return this.#hasCapacity;
  }

  set hasCapacity(hasCapacity: boolean) {
    this.#hasCapacity = hasCapacity;
  }

  /** A response whose last fragment is still to come. */
  get fragmented(): FragmentedResponse | undefined {
    return this.#fragmented;
  }

  set fragmented(response: FragmentedResponse | undefined) {
    const change = Number(response !== undefined) - Number(this.#fragmented !== undefined);
    this.#fragmented = response;
    if (change !== 0) this.#host.historyReadersChanged(change);
  }

  /** Whether events must wait. Replies to the client's requests may still be sent. */
  get isBlocked(): boolean {
    return !this.hasCapacity || this.fragmented !== undefined;
  }

  get watchCount(): number {
    return this.#watches.size;
  }

  get isResumable(): boolean {
    const { compactRevision } = this.#host;
    if (this.progressRevision >= compactRevision) return true;
    return [...this.#watches.values()].every((watch) => watch.resumeRevision >= compactRevision);
  }

  watches(): Iterable<Watch> {
    return this.#watches.values();
  }

  create(request: WatchCreateRequest, seenRevision = 0): void {
    if (this.isClosed) return;
    const shape = shapeOf(request);
    const refusal = this.#refusal(request, shape);
    if (refusal !== undefined) {
      this.#answered(this.sink.refused(refusal, this.#host.currentRevision));
      return;
    }
    const now = Math.max(this.#host.currentRevision, this.sentRevision, seenRevision);
    this.sentRevision = now;
    const watch = this.#add(this.#idFor(request.watchId), request, shape);
    watch.resumeRevision = request.startRevision || now;
    this.#answered(this.sink.created(watch.id, now));
    this.#catchUp(watch);
  }

  #catchUp(watch: Watch): void {
    if (watch.isClosed || watch.behindPosition < 0) return;
    if (watch.nextRevision < this.#host.compactRevision) this.cancelCompacted(watch);
    else this.#host.wake(this);
  }

  get nextRevision(): number {
    let lowest = Number.POSITIVE_INFINITY;
    for (const watch of this.#watches.values()) lowest = Math.min(lowest, this.#cursorOf(watch));
    return lowest;
  }

  #cursorOf({ nextRevision, syncedPosition }: Watch): number {
    return Math.max(nextRevision, syncedPosition < 0 ? 0 : this.#host.deliveredRevision + 1);
  }

  position(): StreamPosition {
    assert(this.fragmented === undefined, "watch: a stream must not move between fragments");
    return {
      watches: Array.from(this.#watches.values(), (one) => requestOf(one, this.#cursorOf(one))),
      nextId: this.#nextId,
      sentRevision: this.sentRevision,
      awaitsProgress: this.progressTarget > 0,
    };
  }

  resume({ watches, nextId, sentRevision, awaitsProgress }: StreamPosition): void {
    this.#nextId = Math.max(this.#nextId, nextId);
    this.sentRevision = Math.max(this.sentRevision, sentRevision);
    for (const request of watches) {
      if (this.isClosed || this.#watches.has(request.watchId)) continue;
      const watch = this.#add(request.watchId, request, shapeOf(request));
      watch.resumeRevision = request.startRevision;
      this.#catchUp(watch);
    }
    if (awaitsProgress) this.requestProgress();
  }

  #refusal(request: WatchCreateRequest, shape: WatchShape): string | undefined {
    if (request.startRevision < 0) return errors.Compacted.message;
    if (shape.end !== "" && shape.end <= shape.key) return errors.EmptyWatcherRange.message;
    return this.#watches.has(request.watchId) && request.watchId !== 0
      ? errors.WatcherDuplicateID.message
      : undefined;
  }

  #add(id: WatchId, request: WatchCreateRequest, shape: WatchShape): Watch {
    const current = this.#host.currentRevision;
    const start = this.#host.nextChange(shape, request.startRevision || this.sentRevision + 1);
    const group = this.#host.groupOf(shape);
    const watch = new Watch(id, this, group, start, {
      isFragmenting: request.fragment,
      wantsProgress: request.progressNotify,
    });
    group.watchCount += 1;
    this.#watches.set(watch.id, watch);
    if (watch.wantsProgress) this.progressing.add(watch);
    this.#host.watchCountChanged(1);
    if (start > current) group.addSynced(watch);
    else this.addBehind(watch);
    return watch;
  }

  /**
   * Returns the ID for a new watch: `wanted`, or if that is 0, the next ID that is unused on this
   * stream (WA-04).
   */
  #idFor(wanted: WatchId): WatchId {
    if (wanted !== 0) return wanted;
    while (this.#watches.has(this.#nextId)) this.#nextId += 1;
    this.#nextId += 1;
    return this.#nextId - 1;
  }

  cancel(watchId: WatchId): void {
    const watch = this.#watches.get(watchId);
    if (watch === undefined) return;
    this.#remove(watch);
    this.#sendCanceled(watchId, 0);
  }

  /** Cancels a watch because the history that it needs was compacted (WA-06). */
  cancelCompacted(watch: Watch): void {
    this.#remove(watch);
    this.#sendCanceled(watch.id, this.#host.compactRevision);
  }

  /**
   * Cancels a watch whose events of `revision` do not fit in memory. The revision is reported as
   * compacted, because only then do clients read the keys again instead of resuming before it.
   */
  cancelTooLarge(watch: Watch, revision: number): void {
    this.#remove(watch);
    const reason =
      `the events of revision ${revision} do not fit in the member's memory limit; read the keys ` +
      "again, or watch with fragment=true";
    this.#sendCanceled(watch.id, revision + 1, reason);
  }

  #sendCanceled(watchId: WatchId, compactRevision: number, reason?: string): void {
    const { currentRevision } = this.#host;
    this.#answered(this.sink.canceled(watchId, currentRevision, compactRevision, reason));
    // A pending progress request may have been waiting for this watch. Answer it only after the
    // client has been told of the cancellation.
    this.progressTarget = Math.min(this.progressTarget, this.#host.currentRevision);
    if (this.progressTarget > 0 && !this.isClosed) this.#host.progressWanted(this);
  }

  requestProgress(): void {
    if (this.isClosed) return;
    this.progressTarget = this.#host.currentRevision;
    this.#host.progressWanted(this);
  }

  ready(): void {
    if (this.isClosed || this.#hasCapacity) return;
    this.#hasCapacity = true;
    this.#host.wake(this);
  }

  /** Starts a response of `count` events. Later steps of the hub send its fragments. */
  beginFragments(watch: Watch, first: ChangeRef, count: number, revision: number): void {
    const { revision: main, change } = first;
    this.fragmented = { watch, revision, eventsLeft: count, main, sub: change.sub };
    this.#host.wake(this);
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    for (const watch of this.#watches.values()) this.#forget(watch);
    this.#host.watchCountChanged(-this.#watches.size);
    this.#watches.clear();
    this.progressing.clear();
    this.#host.historyReadersChanged(-this.behind.length);
    this.behind.length = 0;
    this.fragmented = undefined;
    this.#host.streamClosed(this);
  }

  fallBehind(watch: Watch): void {
    watch.group.removeSynced(watch);
    this.addBehind(watch);
    this.#host.enqueue(this);
  }

  addBehind(watch: Watch): void {
    assert(watch.isUnplaced, "watch: an open watch must be either synced or behind");
    watch.behindPosition = this.behind.length;
    this.behind.push(watch);
    this.#host.historyReadersChanged(1);
  }

  /**
   * Removes a watch from `behind` by moving the last watch into its place. A loop that removes
   * watches must therefore run backwards.
   */
  removeBehind(watch: Watch): void {
    const position = watch.behindPosition;
    if (position < 0) return;
    const last = this.behind.pop() as Watch;
    if (last !== watch) {
      this.behind[position] = last;
      last.behindPosition = position;
    }
    watch.behindPosition = -1;
    this.#host.historyReadersChanged(-1);
  }

  #remove(watch: Watch): void {
    this.#watches.delete(watch.id);
    this.progressing.delete(watch);
    this.removeBehind(watch);
    if (this.fragmented?.watch === watch) this.fragmented = undefined;
    this.#forget(watch);
    this.#host.watchCountChanged(-1);
  }

  #forget(watch: Watch): void {
    assert(!watch.isClosed, "watch: a watch must end only once");
    watch.isClosed = true;
    watch.group.removeSynced(watch);
    watch.group.watchCount -= 1;
    if (watch.group.watchCount === 0) this.#host.dropGroup(watch.group);
  }

  #answered(hasCapacity: boolean): void {
    if (!hasCapacity) this.hasCapacity = false;
  }
}

/** Normalizes an empty key and an open range end (WA-02). */
function shapeOf(request: WatchCreateRequest): WatchShape {
  const key: Key = request.key === "" ? "\0" : request.key;
  return {
    key,
    end: request.rangeEnd === "\0" ? OPEN_END : request.rangeEnd,
    dropsPuts: request.filters.includes(FILTER_NOPUT),
    dropsDeletes: request.filters.includes(FILTER_NODELETE),
    hasPrevKv: request.prevKv,
  };
}

function requestOf(watch: Watch, startRevision: number): WatchCreateRequest {
  const { key, end, dropsPuts, dropsDeletes, hasPrevKv } = watch.group.shape;
  return {
    key,
    rangeEnd: end === OPEN_END ? "\0" : end,
    startRevision,
    progressNotify: watch.wantsProgress,
    filters: [...(dropsPuts ? [FILTER_NOPUT] : []), ...(dropsDeletes ? [FILTER_NODELETE] : [])],
    prevKv: hasPrevKv,
    watchId: watch.id,
    fragment: watch.isFragmenting,
  };
}
