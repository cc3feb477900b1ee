/**
 * etcdserverpb.Watch: one hub stream per gRPC stream. The hub decides what is sent and when. This
 * file encodes the WatchResponse messages, and calls `ready` when the connection drains.
 */
import { denials } from "#audit/call-fields";
import { Code, EtcdError, errors, statusText, TOO_MANY_OPEN } from "#errors";
import type { ServerStream } from "#grpc";
import type { Holding } from "#scheduler";
import type { WatchSink, WatchStream } from "#watch";
import {
  decodeWatchRequest,
  encodeWatchResponse,
  encodeWatchResponseHead,
  type WatchCreateRequest,
  type WatchId,
} from "#wire";
import { InternalCall } from "./caller-client.ts";
import { failCall, headerOf, quarantineErrorOf, type RpcContext } from "./context.ts";
import { HeaderCache } from "./header-cache.ts";
import { countEvents } from "./metering.ts";
import { holdOpen, watchBytesOf } from "./open-calls.ts";
import { ENDLESS_STREAM } from "./policy.ts";
import type { Service } from "./service.ts";
import { type WatchedKeys, WatchPermissions } from "./watch-permissions.ts";

/** Encoded events of this size or more are sent without being copied into a response buffer. */
const EVENTS_BYTES_IN_PLACE = 16 * 1024;

/** After UNAVAILABLE, clients open the stream again with credentials, and resume its watches. */
const AUTH_ENABLED = new EtcdError(
  "WatchPredatesAuth",
  Code.UNAVAILABLE,
  "holdfast: authentication was enabled; open the watch again with credentials",
);

export function watchService({ member }: RpcContext): Service {
  const headers = new HeaderCache(member);
  const handle = (context: RpcContext, call: ServerStream): void => {
    const holding = holdOpen(context, call);
    if (holding !== undefined) new WatchCall(context, headers, call, holding).serve();
  };
  const Watch = { ...ENDLESS_STREAM, handle, audit: denials(), gateway: ["watch"] };
  return { name: "etcdserverpb.Watch", methods: { Watch } };
}

class WatchCall implements WatchSink {
  readonly #context: RpcContext;
  readonly #headers: HeaderCache;
  readonly #call: ServerStream;
  readonly #holding: Holding;
  readonly #stream: WatchStream;
  /** The last fragment of a response is still to come. */
  #isInFragments = false;
  readonly #permissions = new WatchPermissions();
  /** The caller and range of the watch that is being created. */
  #creating: WatchedKeys | undefined;
  /** Set while watches are canceled because their permission is gone. */
  #cancelReason = "";

  constructor(context: RpcContext, headers: HeaderCache, call: ServerStream, holding: Holding) {
    this.#holding = holding;
    this.#context = context;
    this.#headers = headers;
    this.#call = call;
    this.#stream = context.member.kv.openWatchStream(this);
  }

  get requester(): ServerStream {
    return this.#call;
  }

  serve(): void {
    const call = this.#call;
    call.onMessage = (bytes) => this.#onMessage(bytes);
    call.onDrain = () => {
      if (!this.#isInFragments) call.resumeMessages();
      this.#stream.ready();
    };
    this.#context.failover.moveWhen(call, () => this.#gainsByMoving());
    const unsubscribe = this.#context.member.auth.onChange(() => this.#cancelDenied());
    call.atEnd(() => {
      unsubscribe();
      this.#stream.close();
    });
  }

  /** Reopening is costly, so watches sit out an election. A replica's outlast its leader. */
  #gainsByMoving(): boolean {
    const { serving, replica } = this.#context.member;
    const obstacle = serving.lastingObstacle;
    if (replica.isServing && (obstacle === undefined || obstacle === "cut off")) return false;
    // A waiter for a lock resumes from no revision, but keeps its place only during an obstacle.
    if (this.#call instanceof InternalCall) return obstacle !== undefined;
    return (obstacle !== undefined || serving.isStale) && this.#stream.isResumable;
  }

  #onMessage(bytes: Buffer): void {
    const request = decodeWatchRequest(bytes);
    switch (request.kind) {
      case "create":
        return this.#create(request.create);
      case "cancel":
        return this.#stream.cancel(request.watchId);
      case "progress":
        return this.#stream.requestProgress();
      case "none":
        return;
    }
  }

  /** Creates a watch. If permission is denied, only that watch fails, not the stream (WA-07). */
  #create(request: WatchCreateRequest): void {
    const { access, member } = this.#context;
    // Otherwise the client would later resume from a revision of the wrong history.
    if (quarantineErrorOf(member) === errors.MemberQuarantined) return this.ended();
    const range = { key: request.key === "" ? "\0" : request.key, rangeEnd: request.rangeEnd };
    this.#call.meter?.keys(range.key, range.rangeEnd);
    try {
      this.#creating = { ...range, username: access.requireWatch(this.#call, range).username };
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      const caller = { peer: this.#call.peer, user: access.userOf(this.#call) };
      this.#context.audit?.watchDenied(caller, range, error);
      this.refused(statusText(error), member.currentRevision);
      return;
    }
    const bytes = watchBytesOf(this.#creating);
    if (!this.#holding.take(bytes)) {
      this.refused(statusText(TOO_MANY_OPEN), member.currentRevision);
      return;
    }
    this.#stream.create(request);
    // The hub has refused the watch.
    if (this.#creating !== undefined) this.#holding.give(bytes);
  }

  /** Cancels watches that lost permission. Runs during that apply, so they get no later event. */
  #cancelDenied(): void {
    const { store } = this.#context.member.auth;
    if (this.#permissions.predatesAuth(store)) return failCall(this.#call, AUTH_ENABLED);
    this.#cancelReason = statusText(errors.PermissionDenied);
    for (const id of this.#permissions.denied(store)) this.#stream.cancel(id);
    this.#cancelReason = "";
  }

  hasCapacity(): boolean {
    return this.#call.hasCapacity();
  }

  created(watchId: WatchId, revision: number): boolean {
    const watched = this.#creating;
    this.#creating = undefined;
    if (watched !== undefined) {
      this.#permissions.add(watchId, watched);
      this.#call.meter?.watchOpened(watchId, watched.key, watched.rangeEnd);
    }
    return this.#respond(watchId, revision, { created: true, canceled: false });
  }

  refused(reason: string, revision: number): boolean {
    return this.#respond(-1, revision, { created: true, canceled: true, cancelReason: reason });
  }

  canceled(watchId: WatchId, revision: number, compactRevision: number): boolean {
    const watched = this.#permissions.delete(watchId);
    if (watched !== undefined) this.#holding.give(watchBytesOf(watched));
    this.#call.meter?.watchClosed(watchId);
    return this.#respond(watchId, revision, {
      created: false,
      canceled: true,
      compactRevision,
      cancelReason: this.#cancelReason,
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
    // Watchers of the same events share this buffer.
    return this.#sent(this.#call.sendChunk(encodedEvents, false), isFragment);
  }

  /** Pauses requests between fragments, since no other response may come before the last one. */
  #sent(hasCapacity: boolean, isFragment: boolean): boolean {
    const wasInFragments = this.#isInFragments;
    this.#isInFragments = isFragment;
    if (isFragment) this.#call.pauseMessages();
    else if (wasInFragments && hasCapacity) this.#call.resumeMessages();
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
    return this.#sent(hasCapacity, false);
  }
}
