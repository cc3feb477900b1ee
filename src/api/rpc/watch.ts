/**
 * The etcdserverpb.Watch service. Each gRPC stream is attached to the member's watch hub, which
 * decides which events to send and when. This file encodes the WatchResponse messages, and tells
 * the hub when the connection can accept more.
 */
import { denials } from "#audit/call-fields";
import { Code, EtcdError, errors, statusText, TOO_MANY_OPEN } from "#errors";
import type { ServerStream } from "#grpc";
import type { Holding } from "#scheduler";
import {
  decodeWatchRequest,
  encodeWatchResponse,
  encodeWatchResponseHead,
  type WatchCreateRequest,
  type WatchId,
} from "#wire";
import { headerOf, type RpcContext } from "./context.ts";
import { failCall, quarantineErrorOf } from "./status.ts";
import {
  CERTIFICATE_REFUSED,
  decodeNote,
  encodeNote,
  ForwardedCall,
  type WatchNote,
} from "./failover/protocol.ts";
import { type MovingSink, WatchSource } from "./failover/watch-source.ts";
import { HeaderCache } from "./header-cache.ts";
import { countEvents } from "./metering.ts";
import { holdOpen, watchBytesOf } from "./open-calls.ts";
import { ENDLESS_STREAM } from "./policy.ts";
import type { Service } from "./service.ts";
import {
  hasNewPassword,
  isDenied,
  passwordHashOf,
  type WatchedKeys,
  type Watcher,
  WatchPermissions,
} from "./watch-permissions.ts";

/** Encoded events of this size or more are sent without being copied into a response buffer. */
const EVENTS_BYTES_IN_PLACE = 16 * 1024;
/**
 * A stream that a peer forwarded here regularly tells that peer how far its watches have advanced.
 * This is the interval, in election timeouts.
 */
const CURSOR_ELECTION_TIMEOUTS = 0.5;
/** A placeholder without permissions, used until the serving member reports the watch's user. */
const NOBODY: Watcher = { username: "", authRevision: 0 };

/**
 * The watch stream was opened before authentication was enabled. etcd's Go client and the Holdfast
 * client reopen the stream with credentials, and resume its watches.
 */
const AUTH_ENABLED = new EtcdError(
  "WatchPredatesAuth",
  Code.UNAVAILABLE,
  "holdfast: authentication was enabled; open the watch again with credentials",
);

/**
 * The password of a watch's user has changed. A client that has the new password reopens the stream
 * and resumes its watches.
 */
const PASSWORD_CHANGED = new EtcdError(
  "WatchPredatesPassword",
  Code.UNAVAILABLE,
  "holdfast: the user's password has changed; log in and open the watch again",
);

/** The errors of a serving peer that end the client's stream too. */
const PASSED_ON = [AUTH_ENABLED, PASSWORD_CHANGED, CERTIFICATE_REFUSED];

export function watchService({ member }: RpcContext): Service {
  const headers = new HeaderCache(member);
  const handle = (context: RpcContext, call: ServerStream): void => {
    const holding = holdOpen(context, call);
    if (holding !== undefined) new WatchCall(context, headers, call, holding).serve();
  };
  const Watch = { ...ENDLESS_STREAM, handle, audit: denials(), gateway: ["watch"] };
  return { name: "etcdserverpb.Watch", methods: { Watch } };
}

class WatchCall implements MovingSink {
  isInFragments = false;
  readonly #context: RpcContext;
  readonly #headers: HeaderCache;
  readonly #call: ServerStream;
  readonly #holding: Holding;
  readonly #source: WatchSource;
  readonly #permissions = new WatchPermissions();
  /** The watch that is being created, and its user once that is known. */
  #creating: { readonly request: WatchCreateRequest; watcher: Watcher } | undefined;
  /** The reason for cancel responses. Set only while canceling watches that lost permission. */
  #cancelReason = "";

  constructor(context: RpcContext, headers: HeaderCache, call: ServerStream, holding: Holding) {
    this.#holding = holding;
    this.#context = context;
    this.#headers = headers;
    this.#call = call;
    this.#source = new WatchSource(context, call, this);
  }

  get requester(): ServerStream {
    return this.#call;
  }

  serve(): void {
    const call = this.#call;
    const { failover, member } = this.#context;
    call.onMessage = (bytes) => this.#onMessage(bytes);
    call.onDrain = () => {
      this.#takeRequests();
      this.#source.stream.ready();
    };
    failover.track(call, this.#source);
    const unsubscribe = member.auth.onChange(() => this.#checkPermissions());
    call.atEnd(() => {
      unsubscribe();
      this.#source.stream.close();
    });
    if (call instanceof ForwardedCall) this.#reportCursors();
  }

  #takeRequests(): void {
    if (!this.isInFragments && this.#creating === undefined) this.#call.resumeMessages();
  }

  #onMessage(bytes: Buffer): void {
    const note = this.#call instanceof ForwardedCall ? decodeNote(bytes) : undefined;
    if (note !== undefined) return this.#onNote(note);
    const request = decodeWatchRequest(bytes);
    this.#source.follow(true);
    switch (request.kind) {
      case "create":
        return this.#create(request.create);
      case "cancel":
        return this.#source.stream.cancel(request.watchId);
      case "progress":
        return this.#source.stream.requestProgress();
      case "none":
        return;
    }
  }

  /** Creates a watch. If permission is denied, only that watch fails, not the stream (WA-07). */
  #create(request: WatchCreateRequest): void {
    const { failover, member } = this.#context;
    const { isLocal, stream } = this.#source;
    // A quarantined member must not create a watch: the client would later resume from a revision
    // that may belong to another timeline.
    if (isLocal && quarantineErrorOf(member) === errors.MemberQuarantined) return this.ended();
    if (isLocal && member.servingReport.onlyForwards)
      return failCall(this.#call, errors.NoConnection);
    const range = rangeOf(request);
    this.#call.meter?.keys(range.key, range.rangeEnd);
    const watcher = isLocal ? this.#authorize(range) : NOBODY;
    if (watcher === undefined) return;
    if (!this.#holding.take(watchBytesOf(range))) {
      return void this.refused(statusText(TOO_MANY_OPEN), member.currentRevision);
    }
    this.#creating = { request, watcher };
    if (this.#call instanceof ForwardedCall) this.#call.send(encodeNote({ watcher }));
    if (!isLocal) this.#call.pauseMessages();
    // A watch without a start revision begins after every revision that the client may have seen.
    const own = member.isQuarantined ? 0 : member.currentRevision;
    stream.create(request, Math.max(own, failover.forwarder.seen.ofHost(this.#call)));
  }

  #authorize(range: WatchedKeys): Watcher | undefined {
    const { access, audit, member } = this.#context;
    try {
      const { username } = access.requireRange(this.#call, range);
      const { store } = member.auth;
      const passwordHash = passwordHashOf(username, store);
      return { username, authRevision: store.revision, passwordHash };
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      audit?.watchDenied({ peer: this.#call.peer, user: access.userOf(this.#call) }, range, error);
      return void this.refused(statusText(error), member.currentRevision);
    }
  }

  /**
   * Cancels the watches that lost permission. It runs while the auth change is applied, so they get
   * no later event.
   */
  #checkPermissions(): void {
    if (this.#source.isLocal) this.#deny(this.#permissions.denied(this.#context.member.auth.store));
  }

  #deny(ids: readonly WatchId[]): void {
    if (ids.some((id) => this.watcherOf(id).username === ""))
      return failCall(this.#call, AUTH_ENABLED);
    const { store } = this.#context.member.auth;
    if (ids.some((id) => hasNewPassword(this.watcherOf(id), store)))
      return failCall(this.#call, PASSWORD_CHANGED);
    this.#cancelReason = statusText(errors.PermissionDenied);
    for (const id of ids) this.#source.stream.cancel(id);
    this.#cancelReason = "";
  }

  /* While a peer serves this stream */

  allowed(watcher: Watcher): void {
    if (this.#creating !== undefined) this.#creating.watcher = watcher;
  }

  watcherOf(watchId: WatchId): Watcher {
    return this.#permissions.watcherOf(watchId);
  }

  lost(message: string): void {
    const error = PASSED_ON.find((one) => one.message === message);
    if (error === undefined) this.#source.lost();
    else failCall(this.#call, error);
  }

  moved(): void {
    this.#checkPermissions();
    const request = this.#abandonCreate();
    if (request === undefined || this.#call.isOver) return;
    this.#create(request);
    if (this.hasCapacity()) this.#takeRequests();
  }

  /* While this stream serves a peer */

  /**
   * Periodically tells the forwarding member how far the watches have advanced. Otherwise an idle
   * watch could not move back to that member once its last event had been compacted.
   */
  #reportCursors(): void {
    const { timers, electionTimeoutMs } = this.#context;
    const timer = timers.every(CURSOR_ELECTION_TIMEOUTS * electionTimeoutMs, () => {
      const { watchCount, nextRevision } = this.#source.stream;
      if (this.isInFragments || !this.hasCapacity() || !Number.isSafeInteger(nextRevision)) return;
      this.#call.send(encodeNote({ cursor: { watchCount, nextRevision } }));
    });
    this.#call.atEnd(() => timer.cancel());
  }

  #onNote({ stream, resume }: WatchNote): void {
    const { member } = this.#context;
    const position = { watches: [], nextId: 0, sentRevision: 0, awaitsProgress: false, ...stream };
    const request = resume && decodeWatchRequest(Buffer.from(resume.request, "base64"));
    if (resume === undefined || request?.kind !== "create")
      return this.#source.stream.resume(position);
    const { create } = request;
    const watched = { ...rangeOf(create), ...resume.watcher };
    // Fail the whole stream, so that the forwarding member takes it back and can resume it later.
    if (create.startRevision <= member.compactRevision) throw errors.Compacted;
    if (!this.#holding.take(watchBytesOf(watched))) throw TOO_MANY_OPEN;
    this.#permissions.add(create.watchId, watched);
    this.#source.stream.resume({ ...position, watches: [create] });
    if (isDenied(watched, member.auth.store)) this.#deny([create.watchId]);
  }

  /* Responses */

  hasCapacity(): boolean {
    return this.#call.hasCapacity();
  }

  created(watchId: WatchId, revision: number): boolean {
    const creating = this.#creating;
    this.#creating = undefined;
    if (creating !== undefined) {
      const range = rangeOf(creating.request);
      this.#permissions.add(watchId, { ...range, ...creating.watcher });
      this.#call.meter?.watchOpened(watchId, range.key, range.rangeEnd);
    }
    return this.#respond(watchId, revision, { created: true, canceled: false });
  }

  refused(reason: string, revision: number): boolean {
    this.#abandonCreate();
    return this.#respond(-1, revision, { created: true, canceled: true, cancelReason: reason });
  }

  #abandonCreate(): WatchCreateRequest | undefined {
    const request = this.#creating?.request;
    this.#creating = undefined;
    if (request !== undefined) this.#holding.give(watchBytesOf(rangeOf(request)));
    return request;
  }

  canceled(
    watchId: WatchId,
    revision: number,
    compactRevision: number,
    cancelReason = this.#cancelReason,
  ): boolean {
    const watched = this.#permissions.delete(watchId);
    if (watched !== undefined) this.#holding.give(watchBytesOf(watched));
    this.#call.meter?.watchClosed(watchId);
    return this.#respond(watchId, revision, {
      created: false,
      canceled: true,
      compactRevision,
      cancelReason,
    });
  }

  progress(watchId: WatchId, revision: number): boolean {
    return this.#respond(watchId, revision, { created: false, canceled: false });
  }

  ended(): void {
    failCall(this.#call, errors.MemberQuarantined);
  }

  events(watchId: WatchId, revision: number, encodedEvents: Buffer, isFragment: boolean): boolean {
    this.#call.meter?.events(watchId, countEvents(encodedEvents));
    const { writer } = this.#context;
    writer.reset();
    encodeWatchResponseHead(writer, this.#headers.at(revision), watchId, isFragment);
    if (encodedEvents.length < EVENTS_BYTES_IN_PLACE) {
      writer.raw(encodedEvents);
      return this.#sent(this.#call.send(writer.view()), isFragment);
    }
    this.#call.beginMessage(writer.length + encodedEvents.length);
    this.#call.sendChunk(writer.view());
    // Send the events without copying them: all watchers of these events share the buffer.
    return this.#sent(this.#call.sendChunk(encodedEvents, false), isFragment);
  }

  /**
   * Called after each response is sent; returns `hasCapacity`. It pauses the client's requests
   * while a fragmented response is incomplete, because no other response may come between
   * fragments.
   */
  #sent(hasCapacity: boolean, isFragment: boolean): boolean {
    const wasInFragments = this.isInFragments;
    this.isInFragments = isFragment;
    if (isFragment) this.#call.pauseMessages();
    else if (wasInFragments && hasCapacity) this.#takeRequests();
    return hasCapacity;
  }

  #respond(
    watchId: WatchId,
    revision: number,
    fields: {
      created: boolean;
      canceled: boolean;
      compactRevision?: number;
      cancelReason?: string;
    },
  ): boolean {
    const { member, writer } = this.#context;
    writer.reset();
    encodeWatchResponse(writer, {
      header: headerOf(member, revision),
      watchId,
      created: fields.created,
      canceled: fields.canceled,
      compactRevision: fields.compactRevision ?? 0,
      cancelReason: fields.cancelReason ?? "",
      fragment: false,
      events: [],
    });
    const hasCapacity = this.#call.send(writer.view());
    // Take no more requests from a client that does not read its responses.
    if (!hasCapacity) this.#call.pauseMessages();
    else if (fields.created && !this.#source.isLocal) this.#takeRequests();
    return this.#sent(hasCapacity, false);
  }
}

function rangeOf({ key, rangeEnd }: WatchCreateRequest): WatchedKeys {
  return { key: key === "" ? "\0" : key, rangeEnd };
}
