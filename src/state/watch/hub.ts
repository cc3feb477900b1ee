/**
 * The watch hub holds all watch streams, and decides the order in which they are served.
 *
 * Every watch has a cursor: the next revision that it needs. A watch is either synced, and gets new
 * changes from `LiveQueue`, or behind, and gets past changes from `Laggards`. Both follow the same
 * cursor, so switching between them neither loses nor repeats an event. See
 * docs/internals/replication.md#watches.
 */
import { assert } from "#base";
import type { RevisionChanges } from "#mvcc";
import type { WatchId } from "#wire";
import { Delivery } from "./delivery.ts";
import { DiskWaits } from "./disk-waits.ts";
import { Fragments } from "./fragments.ts";
import { GroupIndex } from "./group-index.ts";
import { History } from "./history.ts";
import { Laggards } from "./laggards.ts";
import { LiveQueue } from "./live.ts";
import { HubStream, type StreamHost } from "./stream.ts";
import type {
  WatchHub,
  WatchHubOptions,
  WatchSink,
  WatchStats,
  WatchStream,
  WatchedStore,
} from "./types.ts";
import type { Watch, WatchGroup, WatchShape } from "./watch.ts";

/** Minimum share of each step's budget for watches that are behind. */
const LAGGARD_SHARE = 0.25;

export function createWatchHub(store: WatchedStore, options: WatchHubOptions): WatchHub {
  return new Hub(store, options);
}

class Hub implements WatchHub, StreamHost {
  readonly #store: WatchedStore;
  readonly #progressIntervalMs: number;
  readonly #isPaused: () => boolean;
  readonly #index = new GroupIndex();
  readonly #delivery: Delivery;
  readonly #history: History;
  readonly #live: LiveQueue;
  readonly #laggards: Laggards;
  readonly #streams = new Set<HubStream>();
  /** Streams whose progress request is not answered yet. */
  readonly #progressRequests = new Set<HubStream>();
  #watchers = 0;
  #isStepping = false;
  #isWorkAnnounced = false;
  onWork: () => void = () => {};

  constructor(store: WatchedStore, options: WatchHubOptions) {
    this.#store = store;
    this.#progressIntervalMs = options.progressIntervalMs;
    this.#isPaused = options.isPaused ?? (() => false);
    const { budgetBytes } = options;
    this.#history = new History(store, budgetBytes);
    this.#delivery = new Delivery(store, options.fragmentBytesMax, options.responseBytesMax);
    const waitsOn = (source: WatchedStore): DiskWaits =>
      new DiskWaits(source, this.#index, () => this.#announce());
    this.#live = new LiveQueue(
      store,
      this.#index,
      this.#delivery,
      waitsOn(store),
      (watch) => watch.stream.fallBehind(watch),
      budgetBytes,
    );
    this.#laggards = new Laggards({
      history: this.#history,
      index: this.#index,
      delivery: this.#delivery,
      fragments: new Fragments(this.#history, options.fragmentBytesMax),
      waits: waitsOn(this.#history),
      handedRevision: () => this.#live.handedRevision,
      budgetBytes,
    });
  }

  notify(changes: RevisionChanges): void {
    // Revisions are consecutive, except after a snapshot or repair, which calls `storeReplaced`.
    assert(
      changes.revision === this.#live.lastRevision + 1,
      "watch: revisions must be consecutive",
    );
    if (this.#watchers === 0 && this.#live.isEmpty) {
      this.#live.pass(changes.revision);
      return;
    }
    this.#history.push(changes);
    if (!this.#live.push(changes)) this.#overflow();
    this.#announce();
  }

  step(workMax: number): boolean {
    this.#isStepping = true;
    try {
      const liveWork = this.#live.step(workMax);
      this.#laggards.step(Math.max(workMax - liveWork, workMax * LAGGARD_SHARE));
      this.#answerProgress();
    } finally {
      this.#isStepping = false;
      // If the store threw, do not schedule another step: the store is about to be replaced.
      this.#isWorkAnnounced = false;
    }
    const isMore = this.#live.hasWork || this.#laggards.hasWork;
    this.#isWorkAnnounced = isMore;
    return isMore;
  }

  tick(nowMs: number): void {
    // A pause can end without a write, which would have begun the next step.
    if (this.#isWorkAnnounced && !this.#isPaused()) this.onWork();
    for (const stream of this.#streams) {
      if (stream.progressing.size > 0) this.#tickStream(stream, nowMs);
    }
  }

  tickStream(stream: WatchStream, nowMs: number): void {
    if (stream instanceof HubStream) this.#tickStream(stream, nowMs);
  }

  openStream(sink: WatchSink, progressJitterMs: number): WatchStream {
    const stream = new HubStream(this, sink, progressJitterMs);
    this.#streams.add(stream);
    return stream;
  }

  get stats(): WatchStats {
    let slowWatchers = 0;
    for (const stream of this.#streams) slowWatchers += stream.behind.length;
    return {
      streams: this.#streams.size,
      watchers: this.#watchers,
      slowWatchers,
      eventsSent: this.#delivery.eventsSent,
      pendingChanges: this.#live.pendingChanges,
    };
  }

  /* StreamHost */

  get currentRevision(): number {
    return this.#store.currentRevision;
  }

  get compactRevision(): number {
    return this.#store.compactRevision;
  }

  get deliveredRevision(): number {
    return this.#live.deliveredRevision;
  }

  nextChange({ key, end }: WatchShape, lo: number): number {
    return this.#history.nextChange(key, end, lo);
  }

  groupOf(shape: WatchShape): WatchGroup {
    return this.#index.groupOf(shape);
  }

  dropGroup(group: WatchGroup): void {
    this.#index.drop(group);
  }

  wake(stream: HubStream): void {
    this.#laggards.enqueue(stream);
    if (stream.isQueued || stream.progressTarget > 0) this.#announce();
  }

  progressWanted(stream: HubStream): void {
    this.#progressRequests.add(stream);
    if (this.#isStepping) return;
    if (!this.#tryProgress(stream)) this.#announce();
  }

  streamClosed(stream: HubStream): void {
    this.#streams.delete(stream);
    this.#progressRequests.delete(stream);
    assert(
      this.#streams.size > 0 || this.#watchers === 0,
      "watch: watches must end with their stream",
    );
  }

  watchCountChanged(by: number): void {
    this.#watchers += by;
  }

  historyReadersChanged(by: number): void {
    this.#history.readersChanged(by, () => this.#live.undelivered());
  }

  enqueue(stream: HubStream): void {
    this.#laggards.enqueue(stream);
  }

  /** Makes all watches catch up from history. Called when the live queue holds too many changes. */
  #overflow(): void {
    // Register a temporary history reader, so that the changes the live queue drops get cached.
    this.historyReadersChanged(1);
    this.#sendBehind(this.#live.reset());
    this.historyReadersChanged(-1);
  }

  storeReplaced(): void {
    const lo = this.#live.reset();
    this.#history.clear();
    this.#laggards.reset();
    this.#live.pass(this.#store.currentRevision);
    this.#sendBehind(lo);
    this.#announce();
  }

  endStreams(): void {
    for (const stream of [...this.#streams]) {
      if (stream.isClosed) continue;
      stream.close();
      stream.sink.ended();
    }
  }

  /** Marks all synced watches as behind. They have received all events below revision `lo`. */
  #sendBehind(lo: number): void {
    for (const stream of this.#streams) {
      for (const watch of stream.watches()) {
        if (watch.syncedPosition < 0) continue;
        if (watch.nextRevision < lo) watch.nextRevision = lo;
        if (watch.nextRevision <= this.#live.handedRevision) watch.stream.fallBehind(watch);
      }
    }
  }

  #announce(): void {
    if (this.#isWorkAnnounced || this.#isStepping) return;
    this.#isWorkAnnounced = true;
    this.onWork();
  }

  #answerProgress(): void {
    for (const stream of this.#progressRequests) this.#tryProgress(stream);
  }

  /** Answers the stream's progress request, but only if all its watches have caught up (DV-07). */
  #tryProgress(stream: HubStream): boolean {
    const revision = this.#live.deliveredRevision;
    if (stream.behind.length > 0 || stream.isBlocked || this.#isPaused()) return false;
    if (revision < stream.progressTarget || revision < stream.sentRevision) return false;
    // A client resumes all its watches from the reported revision. Wait until that revision has
    // reached every watch's start, or a resumed watch would get events from before its start.
    for (const { resumeRevision } of stream.watches())
      stream.progressTarget = Math.max(stream.progressTarget, resumeRevision - 1);
    if (revision < stream.progressTarget) return false;
    this.#progressRequests.delete(stream);
    stream.progressTarget = 0;
    stream.progressRevision = revision;
    this.#progress(stream, -1, revision);
    return true;
  }

  #progress(stream: HubStream, watchId: WatchId, revision: number): void {
    stream.sentRevision = revision;
    if (!stream.sink.progress(watchId, revision)) stream.hasCapacity = false;
  }

  #tickStream(stream: HubStream, nowMs: number): void {
    const periodMs = this.#progressIntervalMs;
    if (stream.nextProgressMs === 0)
      stream.nextProgressMs = nowMs + periodMs + stream.progressJitterMs;
    const lateMs = nowMs - stream.nextProgressMs;
    const isDue = lateMs >= 0;
    // Schedule from the due time, not from now, so that late ticks do not lengthen the interval.
    if (isDue) stream.nextProgressMs = nowMs + periodMs - (lateMs % periodMs);
    for (const watch of stream.progressing) {
      if (isDue) {
        watch.isProgressDue = !watch.wasActive;
        watch.wasActive = false;
      }
      if (watch.isProgressDue) this.#tickWatch(stream, watch);
    }
  }

  /** Sends a due progress notification, or leaves it for a later tick (WA-12). */
  #tickWatch(stream: HubStream, watch: Watch): void {
    const revision = this.#live.deliveredRevision;
    if (stream.isBlocked || watch.syncedPosition < 0 || revision < stream.sentRevision) return;
    // A watch that starts at a future revision has no progress to report yet.
    if (watch.nextRevision > revision + 1) return;
    if (this.#isPaused()) return;
    watch.isProgressDue = false;
    watch.resumeRevision = revision;
    this.#progress(stream, watch.id, revision);
  }
}
