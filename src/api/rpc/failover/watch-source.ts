/**
 * Moves a Watch stream between this member's watch hub and a peer's as this member's state changes.
 */
import { errors } from "#errors";
import type { ServerStream } from "#grpc";
import { isReady, isStall } from "#member";
import type { WatchSink, WatchStream } from "#watch";
import type { WatchResponse } from "#wire";
import { tokenOf } from "../access.ts";
import { InternalCall } from "../caller-client.ts";
import type { RpcContext } from "../context.ts";
import { failCall } from "../status.ts";
import { wantsLeader } from "../policy.ts";
import type { MovableStream } from "./failover.ts";
import { type ForwardedSink, ForwardedWatches } from "./forwarded-watches.ts";
import type { PeerLink } from "./peer-link.ts";
import { retriesNoConnection } from "./retries.ts";

/**
 * A slow member waits this many election timeouts before it moves its watches to a peer, because
 * moving them is costly.
 */
const SLOW_AGE_MAX = 1;
/**
 * A watch stream cannot move to a peer that has compacted its next revision. Such a stream is ended
 * once this member has been stalled for this many election timeouts. Its client would not otherwise
 * notice the stall, because the client's other calls are forwarded and succeed.
 */
const SILENT_AGE_MAX = 30;
/**
 * A stream that was too costly is forwarded again only in a stall of this many election timeouts.
 * A shorter one ends sooner, and with fewer slow calls, if the link is left to Raft.
 */
const RESUME_AGE_MIN = 10;
/** A member that has only just recovered may be slow again, and the stream must not add to that. */
const COSTLY_MS = 60_000;

export interface MovingSink extends ForwardedSink, Omit<WatchSink, "canceled"> {
  canceled(...response: [...Parameters<WatchSink["canceled"]>, reason?: string]): boolean;
  /** Whether a fragmented response is being sent, and its last fragment is still to come. */
  readonly isInFragments: boolean;
  /** Called after the stream has moved. A pending create request must be sent to the new source. */
  moved(): void;
}

export class WatchSource implements MovableStream {
  stream: WatchStream | ForwardedWatches;
  readonly #context: RpcContext;
  readonly #call: ServerStream;
  readonly #sink: MovingSink;
  /** The link to the peer that serves the stream. Undefined while this member serves it. */
  #link: PeerLink | undefined;
  /** After a peer has ended the stream, the stream is not forwarded again before this time. */
  #retryMs = 0;
  /** When its events were too many repeats for the link. It then waits at this member. */
  #tooCostlyMs: number | undefined;

  constructor(context: RpcContext, call: ServerStream, sink: MovingSink) {
    this.#context = context;
    this.#call = call;
    this.#sink = sink;
    this.stream = context.member.kv.openWatchStream(sink);
  }

  get isLocal(): boolean {
    return this.#link === undefined;
  }

  get isForwarded(): boolean {
    return !this.isLocal || this.#choose(false) !== undefined;
  }

  check(): number {
    const { member, failover, clock } = this.#context;
    const { repeats } = failover.forwarder;
    const { state, age } = member.serving;
    const nowMs = clock.monotonicMs();
    if (state === "serving") repeats.forgetStreams();
    if (this.#tooCostlyMs !== undefined && this.isLocal) {
      const isForgiven =
        state === "serving"
          ? nowMs - this.#tooCostlyMs >= COSTLY_MS
          : isStall(state) && age >= RESUME_AGE_MIN && repeats.resumes(this, nowMs);
      if (isForgiven) this.#tooCostlyMs = undefined;
    }
    const moves = this.follow(false);
    if (this.isLocal) this.#redirect();
    return moves;
  }

  /**
   * Moves the stream to the member that should serve it now, and returns how many watches moved.
   * `hasRequest` is true if the client is waiting for a response.
   */
  follow(hasRequest: boolean): number {
    const link = this.#choose(hasRequest);
    return link === this.#link ? 0 : this.#move(link);
  }

  /**
   * Takes the stream back after the peer has ended it. Fails the call instead if a fragmented
   * response was cut short.
   */
  lost(): void {
    const { clock, heartbeatMs } = this.#context;
    if (this.#sink.isInFragments) return failCall(this.#call, errors.TimeoutDueToConnectionLost);
    this.#retryMs = clock.monotonicMs() + heartbeatMs;
    this.#move(undefined);
  }

  /**
   * Returns the link that should serve the stream, or undefined for this member. A stream never
   * moves to a member that has compacted its next revision, since that would cancel a watch.
   */
  #choose(hasRequest: boolean): PeerLink | undefined {
    const { failover, member, clock } = this.#context;
    // A quarantined member cannot keep a stream waiting.
    const waits = this.#tooCostlyMs !== undefined && !member.isQuarantined;
    const link = waits ? undefined : failover.linkFor(this.#call);
    if (link === this.#link || this.#sink.isInFragments) return this.#link;
    const { state, age } = member.serving;
    const { nextRevision } = this.stream;
    if (link === undefined) {
      const canReturn = !member.isQuarantined && nextRevision > member.compactRevision;
      return canReturn ? undefined : this.#link;
    }
    if (this.isLocal) {
      if (state === "slow" && age < SLOW_AGE_MAX && !hasRequest) return undefined;
      // Do not move existing watches off an inconsistent store: they may have skipped events.
      if (state === "inconsistent" && Number.isFinite(nextRevision)) return undefined;
      if (clock.monotonicMs() < this.#retryMs) return undefined;
    }
    return this.#isCompactedOn(link) ? this.#link : link;
  }

  #isCompactedOn(link: PeerLink | undefined): boolean {
    return link?.status !== undefined && this.stream.nextRevision <= link.status.compactRevision;
  }

  readonly #observe = ({ header, events }: WatchResponse): void => {
    const { failover, clock } = this.#context;
    const { seen, repeats } = failover.forwarder;
    seen.add(this.#call, header.revision);
    const nowMs = clock.monotonicMs();
    if (!repeats.admits(events, nowMs)) this.#tooCostlyMs = nowMs;
  };

  #move(link: PeerLink | undefined): number {
    const {
      member,
      failover: { forwarder },
    } = this.#context;
    const before = this.stream;
    const position = before.position();
    before.close();
    this.#link = link;
    this.stream =
      link === undefined
        ? member.kv.openWatchStream(this.#sink)
        : new ForwardedWatches(forwarder.open(link, this.#call), this.#sink, this.#observe);
    this.stream.resume(position);
    if (before instanceof ForwardedWatches)
      for (const id of before.canceling) this.stream.cancel(id);
    this.#sink.moved();
    return 1 + position.watches.length;
  }

  /**
   * Redirects the stream's client to another member. Only lock waiters and streams that require a
   * leader (which etcd would end) are redirected, because an isolated member cannot know whether a
   * watch could resume elsewhere.
   */
  #redirect(): void {
    const { failover, gate, member } = this.#context;
    const { serving, replica } = member;
    const call = this.#call;
    const isWaiter = call instanceof InternalCall;
    if (isWaiter && !retriesNoConnection(call)) return;
    if (isWaiter && failover.isClosed) return failCall(call, errors.NoConnection);
    if (!isStall(serving.state) || isReady(serving)) return;
    if (serving.age >= SILENT_AGE_MAX && this.#isCompactedOn(failover.linkFor(call))) {
      return failCall(call, errors.NoConnection);
    }
    if (replica.isServing && serving.state === "cut off") return;
    if (isWaiter) return failover.redirectStream(call, true);
    if (!wantsLeader(call) || !gate.mayReopen || !(this.stream as WatchStream).isResumable) return;
    // A client with a token may have to log in to reopen the stream, and cannot do that here.
    if (retriesNoConnection(call)) failover.redirectStream(call, tokenOf(call) === undefined);
  }
}
