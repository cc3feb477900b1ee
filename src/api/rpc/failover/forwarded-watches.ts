/**
 * Relays the watches of one client stream to another member, which serves them. Each watch's next
 * revision (its cursor) is tracked here, so that the watches can move to a different member at any
 * time without missing or repeating an event.
 *
 * If the serving member has compacted a watch's next revision, the watch waits for its own member
 * to recover, as it would on etcd.
 */
import { assert } from "#base";
import type { ClientCall } from "#grpc";
import type { StreamPosition, WatchSink } from "#watch";
import {
  decodeWatchResponse,
  encodeEvents,
  encodeWatchRequest,
  marshal,
  type WatchCreateRequest,
  type WatchId,
  type WatchRequest,
  type WatchResponse,
} from "#wire";
import type { Watcher } from "../watch-permissions.ts";
import { decodeNote, encodeNote, type WatchNote } from "./protocol.ts";

export interface ForwardedSink
  extends Pick<WatchSink, "created" | "events" | "progress" | "refused"> {
  canceled(watchId: WatchId, revision: number, compactRevision: number, reason: string): boolean;
  /** Called when the serving member has authorized the watch that is being created. */
  allowed(watcher: Watcher): void;
  watcherOf(watchId: WatchId): Watcher;
  /** Called when the serving member has ended the stream, or the link has broken. */
  lost(message: string): void;
}

export type WatchRemote = Pick<
  ClientCall,
  "cancel" | "onEnd" | "onMessage" | "pauseMessages" | "queuedBytes" | "resumeMessages" | "send"
>;

export class ForwardedWatches {
  /** Watches whose cancellation has not been confirmed. */
  readonly canceling = new Set<WatchId>();
  readonly #remote: WatchRemote;
  readonly #sink: ForwardedSink;
  readonly #observe: (response: WatchResponse) => void;
  /**
   * The create request of each watch, with `startRevision` updated to the watch's next revision.
   */
  readonly #watches = new Map<WatchId, WatchCreateRequest>();
  #creating: WatchCreateRequest | undefined;
  #nextId = 0;
  #sentRevision = 0;
  #awaitsProgress = false;

  constructor(
    remote: WatchRemote,
    sink: ForwardedSink,
    observe: (response: WatchResponse) => void,
  ) {
    this.#remote = remote;
    this.#sink = sink;
    this.#observe = observe;
    remote.onEnd = (_code, message) => sink.lost(message);
    remote.onMessage = (message) => {
      const note = decodeNote(message);
      if (note !== undefined) this.#onNote(note);
      else if (!this.#onResponse(decodeWatchResponse(message))) remote.pauseMessages();
    };
  }

  resume({ watches, nextId, sentRevision, awaitsProgress }: StreamPosition): void {
    this.#nextId = nextId;
    this.#sentRevision = sentRevision;
    this.#remote.send(encodeNote({ stream: { nextId, sentRevision } }));
    for (const create of watches) {
      this.#watches.set(create.watchId, create);
      const request = marshal(encodeWatchRequest, { kind: "create", create }).toString("base64");
      this.#remote.send(
        encodeNote({ resume: { request, watcher: this.#sink.watcherOf(create.watchId) } }),
      );
    }
    if (awaitsProgress) this.requestProgress();
  }

  position(): StreamPosition {
    return {
      watches: [...this.#watches.values()],
      nextId: this.#nextId,
      sentRevision: this.#sentRevision,
      awaitsProgress: this.#awaitsProgress,
    };
  }

  get watchCount(): number {
    return this.#watches.size;
  }

  get nextRevision(): number {
    let lowest = Number.POSITIVE_INFINITY;
    for (const { startRevision } of this.#watches.values())
      lowest = Math.min(lowest, startRevision);
    return lowest;
  }

  /** Creates a watch. The caller must hold back further requests until the peer has responded. */
  create(create: WatchCreateRequest, seenRevision: number): void {
    assert(this.#creating === undefined, "forwarded watches are created one at a time");
    this.#creating = create;
    this.#remote.send(encodeNote({ stream: { nextId: this.#nextId, sentRevision: seenRevision } }));
    this.#send({ kind: "create", create });
  }

  cancel(watchId: WatchId): void {
    if (!this.#watches.has(watchId) || this.canceling.has(watchId)) return;
    this.canceling.add(watchId);
    this.#send({ kind: "cancel", watchId });
  }

  requestProgress(): void {
    // Do not queue a second progress request: the response to the first also answers this one.
    if (this.#awaitsProgress && this.#remote.queuedBytes > 0) return;
    this.#awaitsProgress = true;
    this.#send({ kind: "progress" });
  }

  ready(): void {
    this.#remote.resumeMessages();
  }

  close(): void {
    this.#remote.onMessage = undefined;
    this.#remote.onEnd = undefined;
    this.#remote.cancel();
  }

  #send(request: WatchRequest): void {
    this.#remote.send(marshal(encodeWatchRequest, request));
  }

  #onNote({ watcher, cursor }: WatchNote): void {
    if (watcher !== undefined) this.#sink.allowed(watcher);
    // Ignore a cursor that does not cover all watches. The serving member may not have received all
    // of the resumed watches yet.
    if (cursor?.watchCount !== this.watchCount) return;
    this.#advance(this.#watches.values(), cursor.nextRevision);
  }

  /**
   * Handles a response from the peer. Cursors are updated before the sink is called, because the
   * sink may move the stream to another member.
   */
  #onResponse(response: WatchResponse): boolean {
    const { watchId, events, fragment } = response;
    const { revision } = response.header;
    this.#observe(response);
    if (response.created) return this.#onCreated(response);
    if (response.canceled) {
      this.#watches.delete(watchId);
      this.canceling.delete(watchId);
      return this.#sink.canceled(
        watchId,
        revision,
        response.compactRevision,
        response.cancelReason,
      );
    }
    this.#sentRevision = Math.max(this.#sentRevision, revision);
    const watch = this.#watches.get(watchId);
    if (watch !== undefined && !fragment) this.#advance([watch], revision + 1);
    if (events.length > 0) {
      return this.#sink.events(watchId, revision, marshal(encodeEvents, events), fragment);
    }
    if (watch === undefined) {
      this.#awaitsProgress = false;
      this.#advance(this.#watches.values(), revision + 1);
    }
    return this.#sink.progress(watchId, revision);
  }

  #onCreated({ watchId, header: { revision }, canceled, cancelReason }: WatchResponse): boolean {
    const create = this.#creating;
    this.#creating = undefined;
    if (create === undefined || canceled) return this.#sink.refused(cancelReason, revision);
    if (create.watchId === 0) this.#nextId = Number(watchId) + 1;
    this.#sentRevision = Math.max(this.#sentRevision, revision);
    const startRevision = create.startRevision || revision + 1;
    this.#watches.set(watchId, { ...create, watchId, startRevision });
    return this.#sink.created(watchId, revision);
  }

  #advance(watches: Iterable<WatchCreateRequest>, nextRevision: number): void {
    for (const watch of watches) watch.startRevision = Math.max(watch.startRevision, nextRevision);
  }
}
