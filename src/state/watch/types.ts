/**
 * Interfaces between the watch hub, the member and the API layer. The hub does no I/O: time comes
 * in as `nowMs`, and backpressure through the sink's return values and `ready()`.
 *
 * Path of an event: apply calls `notify`, the member calls `step` after each batch of entries (and
 * again while it returns true), the hub calls `WatchSink.events`, and the sink writes a response.
 */
import type { RevisionChanges, Store } from "#mvcc";
import type { Requester } from "#scheduler";
import type { WatchCreateRequest, WatchId } from "#wire";

/**
 * The hub's output for one client Watch stream.
 *
 * Each method but `hasCapacity` and `ended` writes exactly one WatchResponse, which it must always
 * accept. It returns whether the sink can take more: after `false`, no events come until
 * `WatchStream.ready()`. Replies to the client's requests (created, refused, canceled) still come,
 * one per request, so the API layer bounds them by not reading from a client that does not read its
 * responses.
 * A sink may call `cancel`, `ready` and `close` of its stream from inside these methods.
 */
export interface WatchSink {
  /** Identifies the stream's client, so that catch-up work is divided fairly among clients. */
  readonly requester?: Requester;
  /**
   * Whether the sink can take more events. After returning false, the sink must call
   * `WatchStream.ready()` once it has capacity again.
   */
  hasCapacity(): boolean;
  /** Confirms a new watch: created=true, header.revision=`revision` (the store's current one). */
  created(watchId: WatchId, revision: number): boolean;
  /** Rejects a create request: created=true, canceled=true, watch_id=-1, cancel_reason=`reason`. */
  refused(reason: string, revision: number): boolean;
  /**
   * Tells the client that a watch has ended (canceled=true), and its ID is free again.
   * `compactRevision` is > 0 if history that the watch needs was compacted, and otherwise 0.
   * cancel_reason is empty in both cases (WA-06, WA-08), unless a `reason` is given.
   */
  canceled(watchId: WatchId, revision: number, compactRevision: number, reason?: string): boolean;
  /**
   * Sends events to one watch, in revision order. `encodedEvents` holds them encoded as the
   * repeated `events` field (11) of a WatchResponse. The buffer is shared with other watches, so it
   * may be kept but not modified. After this response (or its last fragment), the watch has all its
   * events up to header.revision=`revision`.
   *
   * With `isFragment`, more of the same response follows, possibly only after `ready()`. Nothing
   * may be sent in between, so the API layer holds back the client's requests until then.
   */
  events(watchId: WatchId, revision: number, encodedEvents: Buffer, isFragment: boolean): boolean;
  /** A progress notification: the watch (all watches for ID -1) is complete up to `revision`. */
  progress(watchId: WatchId, revision: number): boolean;
  /** The hub has closed the stream (`WatchHub.endStreams`). The client must open another. */
  ended(): void;
}

/** The state of a watch stream, from which the hub of another member can continue the stream. */
export interface StreamPosition {
  /** Each open watch with its ID. `startRevision` is the first revision not yet sent to it. */
  readonly watches: readonly WatchCreateRequest[];
  /** The next automatically assigned watch ID. */
  readonly nextId: number;
  /** The highest revision that the client has been told of. */
  readonly sentRevision: number;
  /** Whether a progress request is still unanswered. */
  readonly awaitsProgress: boolean;
}

/**
 * One client's Watch stream, as the API layer controls it. Unless its comment says otherwise, a
 * method may be called at any time and never throws.
 */
export interface WatchStream {
  /**
   * Creates a watch. Before returning, calls the sink's `created` or `refused`, and then `canceled`
   * if the start revision is compacted. If `seenRevision` is ahead of the store, the watch is
   * created at `seenRevision`.
   */
  create(request: WatchCreateRequest, seenRevision?: number): void;
  /** Cancels a watch and calls the sink's `canceled`. An unknown ID is ignored (WA-08). */
  cancel(watchId: WatchId): void;
  /** Calls the sink's `progress(-1)` as soon as every watch of the stream has caught up (DV-07). */
  requestProgress(): void;
  /** Tells the hub that the sink can take events again. */
  ready(): void;
  /** Drops the watches; no sink method is called after it. */
  close(): void;
  /** The stream's position. Must not be called between the fragments of a response. */
  position(): StreamPosition;
  /**
   * Recreates the watches in `position`. Sends no "created" responses, because the client already
   * has these watches. Their IDs must be unused on this stream.
   */
  resume(position: StreamPosition): void;
  /** Every watch has been sent all its events below this revision. Infinity without watches. */
  readonly nextRevision: number;
  /** Whether the client could reopen every watch without getting a compacted error. */
  readonly isResumable: boolean;
  readonly watchCount: number;
}

/** The part of the store that the hub reads. Call `storeReplaced` after swapping it. */
export type WatchedStore = Pick<
  Store,
  | "currentRevision"
  | "compactRevision"
  | "get"
  | "changesFrom"
  | "changesWithin"
  | "nextChange"
  | "isCold"
  | "prefetchKeys"
  | "prefetchChanges"
>;

export interface WatchHubOptions {
  /** Milliseconds between progress notifications, jitter not included (WA-12: 10 minutes). */
  readonly progressIntervalMs: number;
  /** The size limit in bytes for each response to a watch with fragment=true (WA-14). */
  readonly fragmentBytesMax: number;
  /**
   * A byte limit for each event buffer (history cache, live queue and large revision), used if it
   * is lower than that buffer's default.
   */
  readonly budgetBytes?: number | undefined;
  /** A watch without fragment=true is canceled if one revision has more bytes of events for it. */
  readonly responseBytesMax?: number | undefined;
  /** Whether to hold back progress notifications, because the store's revision may be wrong. */
  readonly isPaused?: () => boolean;
}

export interface WatchStats {
  readonly streams: number;
  readonly watchers: number;
  /** Watchers that are behind: catching up from history, or blocked by a slow client. */
  readonly slowWatchers: number;
  /** The number of events sent since the start. An event is counted once per receiving watch. */
  readonly eventsSent: number;
  /** Changes passed to `notify` and not yet delivered to watches. */
  readonly pendingChanges: number;
}

export interface WatchHub {
  /** Queues one revision's changes for `step` to deliver. Cheap. Call in revision order. */
  notify(changes: RevisionChanges): void;
  /**
   * Delivers new changes, then history to watches that are behind: about `workMax` units (one unit
   * is one response or one change read). Returns true if work remains, so call again soon.
   */
  step(workMax: number): boolean;
  /**
   * Called when new work arrives after `step` returned false. The code that calls `step` sets this
   * callback, which must schedule the next `step` instead of calling it directly.
   */
  onWork: () => void;
  /**
   * Call after the store was replaced by one with the same history, and possibly more. Watches
   * catch up from the new store.
   */
  storeReplaced(): void;
  /**
   * Closes all streams. Call before `storeReplaced` if the old store's history may have been wrong:
   * a cursor that skipped revisions there could skip events of the new store.
   */
  endStreams(): void;
  /** Sends due progress notifications. Call about every 100 ms. */
  tick(nowMs: number): void;
  /** Like `tick`, for one stream. Its first interval begins with its first tick. */
  tickStream(stream: WatchStream, nowMs: number): void;
  /**
   * Opens a watch stream that writes to `sink`. `progressJitterMs` delays its progress
   * notifications, to spread the load (WA-12).
   */
  openStream(sink: WatchSink, progressJitterMs: number): WatchStream;
  readonly stats: WatchStats;
}
