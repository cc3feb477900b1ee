/**
 * Catches up watches that are behind: new ones that start in the past, and those of slow clients.
 *
 * It works in rounds. The next stream in the queue picks the starting revision, one slice of
 * history is read from there, and it serves every watch, on any stream, whose cursor lies in it. So
 * a thousand clients that reconnect after an outage cost one pass over the history, and none waits
 * for another that is further behind.
 */
import type { RevisionChanges } from "#mvcc";
import { FairQueue, internalRequester, Lane } from "#scheduler";
import type { Delivery } from "./delivery.ts";
import type { DiskWaits } from "./disk-waits.ts";
import { type ChangeRef, EventLists, refsOf } from "./events.ts";
import { FRAGMENT_SLICE_CHANGES, type Fragments } from "./fragments.ts";
import type { GroupIndex } from "./group-index.ts";
import type { History } from "./history.ts";
import { LargeRevision } from "./large-revision.ts";
import { MatchingChanges } from "./matching-changes.ts";
import type { HubStream } from "./stream.ts";
import type { Watch } from "./watch.ts";

/**
 * Bounds and initial value for the number of changes read per catch-up round. The number is
 * adjusted so that a round reads between SLICE_BYTES_LOW and SLICE_BYTES_HIGH bytes.
 */
const SLICE_CHANGES_MIN = 1;
const SLICE_CHANGES_FIRST = 64;
const SLICE_CHANGES_MAX = 1_024;
const SLICE_BYTES_HIGH = 2 * 1024 * 1024;
const SLICE_BYTES_LOW = 512 * 1024;

const UNKNOWN_CLIENT = internalRequester("watcher");

/** One catch-up round, with the changes of revisions `lo` to `hi`. */
interface Round {
  readonly lo: number;
  readonly hi: number;
  readonly changes: MatchingChanges;
  readonly shared: EventLists;
  /** Set instead of `changes` when revision `hi` is too large to read at once. */
  readonly large: LargeRevision | undefined;
  /** The streams still to be served in this round. They are taken from the end of the array. */
  readonly streams: HubStream[];
  /** The watches of the last stream that lie before this position are still to be served. */
  watchesLeft: number;
}

export interface LaggardsOptions {
  readonly history: History;
  readonly index: GroupIndex;
  readonly delivery: Delivery;
  readonly fragments: Fragments;
  readonly waits: DiskWaits;
  /**
   * Returns the last revision whose live delivery has begun. A lagging watch whose cursor is past
   * that revision can switch to live delivery.
   */
  readonly handedRevision: () => number;
  readonly budgetBytes?: number | undefined;
}

export class Laggards {
  readonly #history: History;
  readonly #index: GroupIndex;
  readonly #delivery: Delivery;
  readonly #fragments: Fragments;
  readonly #waits: DiskWaits;
  readonly #handedRevision: () => number;
  readonly #budgetBytes: number | undefined;
  /** Writable streams with watches behind or fragments to send. */
  readonly #queue = new Set<HubStream>();
  /**
   * The queued streams, in the order in which they start catch-up rounds. Each client gets an equal
   * share of the work.
   */
  readonly #turns = new FairQueue<HubStream>(SLICE_CHANGES_FIRST, () => 1);
  #round: Round | undefined;
  /** The stream, or the round's large revision, whose next slice of history has been prefetched. */
  #prefetched: HubStream | LargeRevision | undefined;
  #sliceChanges = SLICE_CHANGES_FIRST;

  constructor(options: LaggardsOptions) {
    this.#history = options.history;
    this.#index = options.index;
    this.#delivery = options.delivery;
    this.#fragments = options.fragments;
    this.#waits = options.waits;
    this.#handedRevision = options.handedRevision;
    this.#budgetBytes = options.budgetBytes;
  }

  /** Whether `step` can do anything now. */
  get hasWork(): boolean {
    return this.#queue.size > 0 && !this.#waits.isWaiting;
  }

  /** Queues a stream if it is writable and has catching up to do. */
  enqueue(stream: HubStream): void {
    if (stream.isQueued || !stream.hasCapacity || stream.isClosed) return;
    if (stream.behind.length === 0 && stream.fragmented === undefined) return;
    stream.isQueued = true;
    this.#queue.add(stream);
    this.#turns.push(stream.sink.requester ?? UNKNOWN_CLIENT, Lane.SLICES, stream);
  }

  /** Drops the current round after the store was replaced, so that no stale data is sent. */
  reset(): void {
    this.#round = undefined;
  }

  /** Does about `workMax` units of work and returns the amount. Propagates store errors. */
  step(workMax: number): number {
    let work = 0;
    while (work < workMax && !this.#waits.isWaiting) {
      if (this.#round === undefined) {
        const opened = this.#open();
        if (opened === 0) return work;
        // Charge the work to the client's fair share. If the stream is waiting for a prefetch, the
        // client is charged when the stream resumes instead.
        if (this.#prefetched === undefined) this.#turns.charge(opened);
        work += opened;
        continue;
      }
      if (this.#round.large?.isRead === false) {
        work += this.#readLarge(this.#round, this.#round.large);
        continue;
      }
      const stream = this.#round.streams[this.#round.streams.length - 1];
      if (stream === undefined) {
        this.#round = undefined;
        continue;
      }
      work += this.#serve(stream, this.#round, workMax - work);
    }
    return work;
  }

  /** Takes the next stream and starts a round if needed. Returns the work done; 0 = idle. */
  #open(): number {
    const resumed = this.#prefetched instanceof LargeRevision ? undefined : this.#prefetched;
    this.#prefetched = undefined;
    const stream = resumed ?? this.#nextStream();
    if (stream === undefined) return 0;
    const mustWait = (main: number, sub: number | undefined, maxChanges: number): boolean => {
      if (resumed !== undefined || !this.#waits.forHistory(main, sub, maxChanges)) return false;
      this.#prefetched = stream;
      return true;
    };
    const response = stream.fragmented;
    if (response !== undefined) {
      if (!stream.hasCapacity || stream.isClosed) return 1;
      // Requeue before reading the store, so that the stream is not lost if the read throws.
      this.enqueue(stream);
      if (mustWait(response.main, response.sub, FRAGMENT_SLICE_CHANGES)) return 1;
      return 1 + this.#fragments.send(response);
    }
    const work = this.#cancelCompacted(stream) + 1;
    const lo = lowestCursor(stream);
    if (stream.isClosed || stream.isBlocked || lo === undefined) return work;
    if (lo > this.#handedRevision()) {
      this.#settle(stream);
      return work + stream.behind.length;
    }
    // Requeue before reading the store, so that the stream is not lost if the read throws.
    this.enqueue(stream);
    if (mustWait(lo, undefined, this.#sliceChanges)) return work;
    const slice = this.#history.changesFrom(lo, this.#sliceChanges);
    if (slice === "compacted") {
      for (const watch of [...stream.behind]) {
        if (watch.nextRevision === lo && !watch.isClosed) stream.cancelCompacted(watch);
      }
      return work;
    }
    if (slice === "large") return work + this.#openLarge(stream, lo);
    const refs = refsOf(slice);
    const hi = slice[slice.length - 1]?.revision ?? this.#history.currentRevision;
    this.#round = this.#newRound(lo, hi, refs, undefined);
    this.#adaptSlice(slice);
    return work + refs.length;
  }

  #nextStream(): HubStream | undefined {
    const stream = this.#turns.shift();
    if (stream === undefined) {
      // When idle, reset the read size: the next lagging watch may need only one change.
      this.#sliceChanges = Math.min(this.#sliceChanges, SLICE_CHANGES_FIRST);
      return undefined;
    }
    stream.isQueued = false;
    this.#queue.delete(stream);
    return stream;
  }

  #newRound(lo: number, hi: number, refs: ChangeRef[], large: LargeRevision | undefined): Round {
    const changes = new MatchingChanges(refs);
    const shared = new EventLists(this.#history);
    const streams = [...this.#queue];
    return { lo, hi, changes, shared, large, streams, watchesLeft: Infinity };
  }

  /** Starts a catch-up round for the first revision >= `lo`, which is too large to read at once. */
  #openLarge(first: HubStream, lo: number): number {
    const slice = this.#history.changesWithin(lo, 0, 1);
    const revision = slice === "compacted" ? undefined : slice[0]?.revision;
    // The history was compacted. The watches that need it are canceled when next served.
    if (revision === undefined) return 1;
    const watches = [first, ...this.#queue]
      .flatMap(({ behind }) => behind)
      .filter(({ nextRevision }) => nextRevision >= lo && nextRevision <= revision);
    const large = new LargeRevision({
      store: this.#history,
      index: this.#index,
      revision,
      watches,
      fragmentedBytes: this.#delivery.fragmentedBytes,
      responseBytesMax: this.#delivery.responseBytesMax,
      budgetBytes: this.#budgetBytes,
    });
    this.#round = this.#newRound(lo, revision, [], large);
    return 1 + watches.length / 16;
  }

  #readLarge(round: Round, large: LargeRevision): number {
    // Clear the round while reading, so that it restarts from its beginning if the store throws.
    this.#round = undefined;
    const mustWait = this.#prefetched !== large && large.prefetch(this.#waits);
    this.#prefetched = mustWait ? large : undefined;
    const work = mustWait ? 1 : large.read();
    if (work === "compacted") return 1;
    this.#round = round;
    return work;
  }

  #adaptSlice(slice: readonly RevisionChanges[]): void {
    let bytes = 0;
    for (const { changes } of slice) {
      for (const change of changes) bytes += change.record.length;
    }
    if (bytes > SLICE_BYTES_HIGH) {
      this.#sliceChanges = Math.max(SLICE_CHANGES_MIN, this.#sliceChanges >> 1);
    } else if (bytes < SLICE_BYTES_LOW) {
      this.#sliceChanges = Math.min(SLICE_CHANGES_MAX, this.#sliceChanges * 2);
    }
  }

  /** Sends one stream's lagging watches their events from the history read for this round. */
  #serve(stream: HubStream, round: Round, workMax: number): number {
    let work = 1;
    const { behind } = stream;
    // Removing a watch moves the last one into its place, so none that is left moves past `at`.
    for (let at = Math.min(round.watchesLeft, behind.length) - 1; at >= 0; at -= 1) {
      const watch = behind[at];
      if (watch === undefined) continue;
      if (watch.nextRevision < round.lo || watch.nextRevision > round.hi) continue;
      if (stream.isClosed || stream.isBlocked) break;
      if (round.large?.covers(watch) === false) continue;
      round.watchesLeft = at + 1;
      if (work > 1 && work >= workMax) return work;
      work += this.#serveWatch(watch, round);
    }
    round.watchesLeft = Infinity;
    // The stream stays queued until its next turn finds nothing left to do.
    round.streams.pop();
    return work;
  }

  #serveWatch(watch: Watch, round: Round): number {
    const { group } = watch;
    const refs = round.changes.of(group);
    const collected = round.large?.eventsOf(watch);
    let isDone = true;
    if (collected !== undefined) this.#delivery.sendCollected(watch, collected);
    else if (refs.length === 0) watch.nextRevision = round.hi + 1;
    else {
      const list = round.shared.of(refs, group.shape.hasPrevKv);
      isDone = this.#delivery.send(watch, list, round.hi);
    }
    if (isDone && !watch.isClosed) {
      const { key, end } = group.shape;
      watch.nextRevision = this.#history.nextChange(key, end, watch.nextRevision);
      this.#settleWatch(watch);
    }
    return 1 + (collected?.count ?? refs.length) / 16;
  }

  #settle(stream: HubStream): void {
    for (let at = stream.behind.length - 1; at >= 0; at -= 1) {
      const watch = stream.behind[at];
      if (watch !== undefined) this.#settleWatch(watch);
    }
    this.enqueue(stream);
  }

  /**
   * Switches a lagging watch back to live delivery if the live queue covers all its remaining
   * events.
   */
  #settleWatch(watch: Watch): void {
    if (watch.nextRevision <= this.#handedRevision()) return;
    watch.stream.removeBehind(watch);
    watch.group.addSynced(watch);
  }

  #cancelCompacted(stream: HubStream): number {
    let work = 0;
    for (let at = stream.behind.length - 1; at >= 0; at -= 1) {
      const watch = stream.behind[at];
      if (watch === undefined) continue;
      work += 1 / 8;
      if (this.#history.reaches(watch.nextRevision)) continue;
      // A cancellation is a response too, so it obeys flow control.
      if (stream.isBlocked) return work;
      stream.cancelCompacted(watch);
      work += 1;
    }
    return work;
  }
}

function lowestCursor(stream: HubStream): number | undefined {
  let lowest: number | undefined;
  for (const watch of stream.behind) {
    if (lowest === undefined || watch.nextRevision < lowest) lowest = watch.nextRevision;
  }
  return lowest;
}
