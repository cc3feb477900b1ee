/** The client side of one watch: its queue of unread events and the revision to resume from. */
import { assert, type Key } from "#base";
import { errors } from "#errors";
import type { RangeRequest, WatchCreateRequest, WatchId, WatchResponse } from "#wire";
import { offAbort, onAbort } from "./abort.ts";
import {
  limitArguments,
  listOf,
  oneOf,
  optionsReader,
  readCount,
  readFlag,
  readFunction,
  readText,
} from "./arguments.ts";
import { cancelled, ClientError, rejectWithCaller, shareAcrossCopies } from "./error.ts";
import { ResetDetector } from "./cluster-reset.ts";
import { keyValueOf, rangeRequestOf, spanOf } from "./kv-messages.ts";
import {
  CATCH_UP_QUIET_POLLS,
  WATCH_FRAGMENTS_BYTES_MAX,
  WATCH_QUEUE_BATCHES_MAX,
  WATCH_QUEUE_BYTES_MAX,
} from "./limits.ts";
import { checkSpan, SPAN, WAIT } from "./option-rules.ts";
import type { KeySpan, KeyValue, ResponseHeader } from "./types.ts";

/** Options of {@link Client.watch}. */
export interface WatchOptions extends KeySpan {
  /** The first revision to deliver. If 0 or omitted, only changes after the watch's creation. */
  readonly startRevision?: number | undefined;
  /**
   * The incarnation ID (`Client.incarnation`) that the cluster had at `startRevision`. If it has a
   * different ID now, the watch throws ClusterResetError.
   */
  readonly incarnation?: string | undefined;
  /** Includes the previous key-value pair in each event, unless it has been compacted. */
  readonly prevKv?: boolean | undefined;
  /** Also delivers "progress" batches, which give the revision that the watch has reached. */
  readonly progressNotify?: boolean | undefined;
  /** Event types to omit. */
  readonly filters?: readonly ("noPut" | "noDelete")[] | undefined;
  /** Ends the watch, which drops its unread batches and throws "context canceled". */
  readonly signal?: AbortSignal | undefined;
  /** Ends the watch with DEADLINE_EXCEEDED unless it is created in this time. Default: no limit. */
  readonly timeoutMs?: number | undefined;
  /** Called when {@link Watch.isStale} changes, which it first does once the watch is created. */
  readonly onStaleChange?: ((isStale: boolean) => void) | undefined;
  /** Pins the watch to this endpoint. */
  readonly endpoint?: string | undefined;
  /**
   * Moves to another endpoint when the current member loses its leader. Default true. If false, a
   * watch on a partitioned member stops receiving events, and `isStale` does not show it.
   */
  readonly requireLeader?: boolean | undefined;
}

export const readWatchOptions = optionsReader<WatchOptions>(
  {
    ...SPAN,
    startRevision: readCount,
    incarnation: readText,
    prevKv: readFlag,
    progressNotify: readFlag,
    filters: listOf(oneOf("noPut", "noDelete")),
    ...WAIT,
    onStaleChange: readFunction,
    endpoint: readText,
    requireLeader: readFlag,
  },
  (options) => {
    checkSpan(options);
    if (options.requireLeader !== false || options.onStaleChange === undefined) return;
    throw new TypeError("onStaleChange cannot report a lost leader if requireLeader is false");
  },
);

export interface FollowOptions extends WatchOptions {
  /**
   * Starts the watch one revision early, and drops that revision's events. etcd before 3.4.36 and
   * 3.5.18 can omit a deletion at exactly the compacted revision (3.5.16 and 3.5.17 only after a
   * restart), and starting early turns that loss into a CompactedError. With "resumed", only
   * reconnects start early, because etcd serves a watch from a past revision up to 100 ms late.
   */
  readonly overlap?: "always" | "resumed";
}

/** A change to one key. */
export interface WatchEvent {
  /** Whether the key was written or deleted. An expired lease causes a "delete". */
  readonly type: "put" | "delete";
  /** The pair after the change. For a delete, only `key` and `modRevision` are set. */
  readonly kv: KeyValue;
  /** The pair before the change, if the `prevKv` option was set and the pair is available. */
  readonly prevKv: KeyValue | undefined;
}

/** Events of whole revisions, in their order. Never empty unless `kind` is "progress". */
export interface WatchBatch {
  /** "progress" reports that the watch is complete up to `header.revision`. */
  readonly kind: "events" | "progress";
  /** The member that sent the batch, and the store's revision. */
  readonly header: ResponseHeader;
  /** The changes, oldest first. */
  readonly events: readonly WatchEvent[];
}

/**
 * The revision to resume from has been compacted, so events may be missing. Read the keys again,
 * and watch from the revision after that read.
 */
export class CompactedError extends ClientError {
  /** The oldest revision that can still be watched, or 0 if the server did not report it. */
  readonly compactRevision: number;

  /** Creates the error for a store that was compacted at `compactRevision`. */
  constructor(compactRevision: number) {
    super(errors.Compacted.code, errors.Compacted.message);
    this.compactRevision = compactRevision;
  }
}

shareAcrossCopies(CompactedError, "CompactedError");

/**
 * Yields events without gaps or duplicates, across reconnects. It ends normally on `cancel` or when
 * the loop is left. It throws CompactedError, ClusterResetError, a server error, or "context
 * canceled" if its signal is aborted.
 */
export interface Watch extends AsyncIterableIterator<WatchBatch> {
  /** Resolves when the server first creates the watch. The watch sees all later changes. */
  readonly created: Promise<ResponseHeader>;
  /** Every event below this revision has been delivered or queued; 0 = not known yet. */
  readonly nextRevision: number;
  /** The cluster's incarnation ID, for which the revisions are valid. See `Client.incarnation`. */
  readonly incarnation: string | undefined;
  /**
   * Whether the store may have changes that the watch has not received: it is not created yet, its
   * member has no leader or does not respond, it is catching up after that, or it has ended.
   */
  readonly isStale: boolean;
  /** Ends the watch, and any loop over it, without an error. */
  cancel(): void;
  /** Cancels the watch at the end of a `using` block. */
  [Symbol.dispose](): void;
}

/** What a subscription needs from the shared stream. */
export interface WatchHost {
  /** Pauses the watch because its reader is behind. */
  park(subscription: Subscription): void;
  unpark(subscription: Subscription): void;
  remove(subscription: Subscription): void;
}

interface Queued {
  readonly batch: WatchBatch;
  readonly bytes: number;
}

interface Reader {
  resolve(result: IteratorResult<WatchBatch, undefined> | Promise<never>): void;
}

const DONE = { value: undefined, done: true } as const;

export class Subscription implements Watch {
  readonly created: Promise<ResponseHeader>;
  nextRevision: number;
  /** The watch ID on the current stream; 0 = none. */
  watchId: WatchId = 0;
  isParked = false;
  isStale = true;
  /** The revision of the last event that was delivered or queued. */
  lastEventRevision = 0;
  /** Whether the server has accepted the watch at least once. */
  isEstablished = false;
  /** How often a new token was tried since the server last accepted the watch. */
  logins = 0;
  readonly resetDetector: ResetDetector;
  readonly #host: WatchHost;
  readonly #create: Omit<WatchCreateRequest, "startRevision" | "watchId">;
  readonly #wantsProgress: boolean;
  readonly #overlap: FollowOptions["overlap"];
  readonly #strip: number;
  readonly #signal: AbortSignal | undefined;
  readonly #onStaleChange: FollowOptions["onStaleChange"];
  /** While the watch catches up: the store's revision when it resumed, and polls without events. */
  #backlog: { readonly revision: number; quietPolls: number } | undefined = undefined;
  /** Events below this revision were already delivered or queued, or predate the watch. */
  #eventsFrom: number;
  #resolveCreated: (header: ResponseHeader) => void = () => undefined;
  #rejectCreated: (error: unknown) => void = () => undefined;
  #queue: Queued[] = [];
  #queuedBytes = 0;
  #readers: Reader[] = [];
  #fragments: WatchEvent[] = [];
  #fragmentBytes = 0;
  /** Set when the watch has ended. `error` is undefined if the reader cancelled it. */
  #end: { readonly error: ClientError | undefined } | undefined = undefined;

  constructor(host: WatchHost, key: Buffer, options: FollowOptions, namespace: Key) {
    this.#host = host;
    this.resetDetector = new ResetDetector(options.incarnation);
    this.#create = {
      ...spanOf(key, options, namespace),
      // Always request progress, so that the resume revision advances while the keys are idle.
      progressNotify: true,
      filters: (options.filters ?? []).map((filter) => (filter === "noPut" ? 0 : 1)),
      prevKv: options.prevKv ?? false,
      fragment: true,
    };
    this.#wantsProgress = options.progressNotify ?? false;
    this.#overlap = options.overlap;
    this.#onStaleChange = options.onStaleChange;
    this.#strip = namespace.length;
    this.nextRevision = options.startRevision ?? 0;
    this.#eventsFrom = this.nextRevision;
    this.created = new Promise((resolve, reject) => {
      this.#resolveCreated = resolve;
      this.#rejectCreated = reject;
    });
    // Avoid an unhandled rejection if the caller ignores `created`.
    this.created.catch(() => undefined);
    this.#signal = options.signal;
    onAbort(this.#signal, this);
  }

  get isOver(): boolean {
    return this.#end !== undefined;
  }

  get isCatchingUp(): boolean {
    return this.#backlog !== undefined;
  }

  get incarnation(): string | undefined {
    return this.resetDetector.incarnation;
  }

  /** Records the read that precedes the watch, to detect a wipe or restore between the two. */
  continues(header: ResponseHeader): void {
    this.resetDetector.checkIdentity(header, undefined);
    this.resetDetector.advance(header.revision);
  }

  /**
   * A cheap linearizable read, used to learn the cluster's current revision. It reads the watch's
   * first key, so any user who may create the watch may also make this read.
   */
  get probe(): RangeRequest {
    return { ...rangeRequestOf(Buffer.alloc(0), { countOnly: true }, ""), key: this.#create.key };
  }

  /** Returns the request that starts or resumes the watch, and drops buffered fragments. */
  request(watchId: number): WatchCreateRequest {
    this.#forgetFragments();
    const overlaps = this.#overlap === "always" || (this.#overlap && this.isEstablished);
    const startRevision = this.nextRevision - (overlaps === true && this.nextRevision > 1 ? 1 : 0);
    return { ...this.#create, startRevision, watchId };
  }

  handleEvent(): void {
    this.abort(cancelled());
  }

  /* Called by the stream */

  accepted(header: ResponseHeader): void {
    this.isEstablished = true;
    this.logins = 0;
    this.resetDetector.advance(header.revision);
    if (this.nextRevision === 0) this.#resumeAfter(header.revision);
    this.#resolveCreated(header);
    if (this.isStale) this.#backlog = { revision: header.revision, quietPolls: 0 };
    this.#checkBacklog();
  }

  /** Records that the server has stopped sending this watch's events. */
  interrupted(): void {
    this.#backlog = undefined;
    this.#setStale(true);
  }

  /** Counts a poll of a server whose progress notifications cannot show that nothing is left. */
  polled(): void {
    if (this.#backlog !== undefined) this.#backlog.quietPolls += 1;
    this.#checkBacklog();
  }

  #checkBacklog(): void {
    if (this.#backlog === undefined) return;
    const { revision, quietPolls } = this.#backlog;
    if (this.nextRevision <= revision && quietPolls < CATCH_UP_QUIET_POLLS) return;
    this.#backlog = undefined;
    this.#setStale(false);
  }

  #setStale(isStale: boolean): void {
    if (this.isStale === isStale || this.isOver) return;
    this.isStale = isStale;
    // Deferred, so that an exception in the callback cannot end the stream.
    queueMicrotask(() => this.isOver || this.#onStaleChange?.(isStale));
  }

  #resumeAfter(revision: number): void {
    this.resetDetector.advance(revision);
    this.nextRevision = revision + 1;
    this.#eventsFrom = revision + 1;
  }

  receive(response: WatchResponse): void {
    for (const { type, kv: bytes, prevKv } of response.events) {
      const kv = keyValueOf(bytes, this.#strip);
      // Drop duplicates. Do not compare with nextRevision: a progress notification may have
      // advanced it past events that were still pending.
      if (kv.modRevision < this.#eventsFrom) continue;
      const before = prevKv === undefined ? undefined : keyValueOf(prevKv, this.#strip);
      this.#fragments.push({ type, kv, prevKv: before });
      this.#fragmentBytes += bytes.length + (prevKv?.length ?? 0);
    }
    const { header } = response;
    if (!response.fragment) this.#deliver(header, this.#fragments.length);
    else if (this.#fragmentBytes > WATCH_FRAGMENTS_BYTES_MAX) {
      this.#deliver(header, this.#wholeRevisions());
    }
    if (response.events.length === 0) this.progress(header);
    else if (this.#backlog !== undefined) this.#backlog.quietPolls = 0;
    this.#checkBacklog();
  }

  /** The number of buffered events that belong to complete revisions. */
  #wholeRevisions(): number {
    const last = this.#fragments.at(-1)?.kv.modRevision;
    return this.#fragments.findIndex(({ kv }) => kv.modRevision === last);
  }

  #deliver(header: ResponseHeader, count: number): void {
    if (count <= 0) return;
    const events = this.#fragments.slice(0, count);
    const bytes = this.#fragmentBytes;
    this.#fragments = this.#fragments.slice(count);
    this.#fragmentBytes = 0;
    this.lastEventRevision = (events.at(-1) as WatchEvent).kv.modRevision;
    this.#resumeAfter(this.lastEventRevision);
    this.#push({ kind: "events", header, events }, bytes);
  }

  /** Handles a progress notification: all events up to the header's revision have been sent. */
  progress(header: ResponseHeader): void {
    this.advance(header);
    this.tellProgress(header);
  }

  /** Advances the resume revision past `header.revision`, without notifying the reader. */
  advance(header: ResponseHeader): void {
    this.resetDetector.advance(header.revision);
    this.nextRevision = Math.max(this.nextRevision, header.revision + 1);
    this.#checkBacklog();
  }

  /**
   * Passes a progress notification to the reader, if the reader asked for them. It does not advance
   * the revision to resume from, because etcd 3.4.23 responds to a stream-wide progress request at
   * once, even while events are pending.
   */
  tellProgress(header: ResponseHeader): void {
    if (this.#wantsProgress) this.#push({ kind: "progress", header, events: [] }, 0);
  }

  #push(batch: WatchBatch, bytes: number): void {
    assert(this.#end === undefined, "a watch got a batch after its end");
    const reader = this.#readers.shift();
    if (reader !== undefined) {
      reader.resolve({ value: batch, done: false });
      return;
    }
    this.#queue.push({ batch, bytes });
    this.#queuedBytes += bytes;
    const isFull =
      this.#queuedBytes > WATCH_QUEUE_BYTES_MAX || this.#queue.length >= WATCH_QUEUE_BATCHES_MAX;
    if (isFull && !this.isParked) this.#host.park(this);
  }

  /** Ends the watch. The reader gets `error` after the batches that are already queued. */
  fail(error: ClientError): void {
    this.#finish({ error });
  }

  /** Ends the watch. The reader gets `error` at once, and none of the queued batches. */
  abort(error: ClientError): void {
    this.#dropQueue();
    this.#finish({ error });
    this.#end = { error };
  }

  #dropQueue(): void {
    this.#queue = [];
    this.#queuedBytes = 0;
  }

  #finish(end: { readonly error: ClientError | undefined }): void {
    if (this.#end !== undefined) return;
    this.#end = end;
    this.isStale = true;
    this.#backlog = undefined;
    offAbort(this.#signal, this);
    this.#forgetFragments();
    this.#host.remove(this);
    this.#rejectCreated(end.error ?? cancelled());
    const readers = this.#readers;
    this.#readers = [];
    for (const reader of readers) this.#notifyEnd(reader, end);
  }

  #forgetFragments(): void {
    this.#fragments = [];
    this.#fragmentBytes = 0;
  }

  #notifyEnd(reader: Reader, { error }: { readonly error: ClientError | undefined }): void {
    if (error === undefined) reader.resolve(DONE);
    else reader.resolve(rejectWithCaller(error));
  }

  /* Called by the reader */

  next(): Promise<IteratorResult<WatchBatch, undefined>> {
    return new Promise((resolve) => {
      // A watch that has failed no longer listens to its signal, but may still have batches.
      if (this.#queue.length > 0 && this.#signal?.aborted === true) this.handleEvent();
      const queued = this.#queue.shift();
      if (queued === undefined) {
        if (this.#end === undefined) this.#readers.push({ resolve });
        else this.#notifyEnd({ resolve }, this.#end);
        return;
      }
      this.#queuedBytes -= queued.bytes;
      resolve({ value: queued.batch, done: false });
      if (this.isParked && this.#queue.length === 0) this.#host.unpark(this);
    });
  }

  cancel(): void {
    this.#dropQueue();
    this.#finish({ error: undefined });
  }

  [Symbol.dispose](): void {
    this.cancel();
  }

  return(): Promise<IteratorResult<WatchBatch, undefined>> {
    this.cancel();
    return Promise.resolve(DONE);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}

limitArguments("watch", Subscription.prototype, { only: ["cancel"] });
