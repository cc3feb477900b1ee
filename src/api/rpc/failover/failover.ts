/**
 * Serves, forwards, redirects or delays each call, as `routeOf` decides from the member's state
 * (docs/internals/replication.md#failover).
 */
import { parseBasicAuth } from "#auth";
import { assert } from "#base";
import { errors } from "#errors";
import type { ClientCall, ServerCall, ServerStream } from "#grpc";
import type { Timer } from "#io";
import { isStall, requestTimeoutMsOf } from "#member";
import { hasGone, type Requester } from "#scheduler";
import type { RpcOptions } from "../options.ts";
import { failCall, isClusterCorrupt, WITHDRAWN } from "../status.ts";
import { isSigned, tokenOf } from "../access.ts";
import { forwardsItself, type Policy, type Scope, scopeOf, wantsLeader } from "../policy.ts";
import { FIELD_BYTES_MAX, Forwarder } from "./forwarder.ts";
import type { PeerLink } from "./peer-link.ts";
import { PeerSearch } from "./peer-search.ts";
import { originOf } from "./protocol.ts";
import { Redirects, SETTLE_MS } from "./redirects.ts";
import { retriesNoConnection, retriesOf } from "./retries.ts";
import { type Reach, type CallRoute, type RouteFacts, routeOf, wantsPeer } from "./route.ts";

/**
 * Memory limit for calls that are waiting for a peer or being forwarded. Beyond it, calls are
 * handled locally without failover, as in etcd.
 */
export const TAKEN_BYTES_MAX = 32 * 1024 * 1024;
const TAKEN_CALL_BYTES = 4_096;
/** The most watches and streams that move between members in one event-loop iteration. */
const MOVES_PER_SLICE = 500;

/** A method's policy, and the handler that serves it on this member. */
export interface LocalMethod {
  readonly policy: Policy;
  /** Serves the call on this member. `request` is empty for a bidirectional stream. */
  serve(call: ServerStream, request: Buffer): void;
}

/**
 * A bidirectional stream whose work can move between this member and a peer. The client stays
 * connected to this member throughout.
 */
export interface MovableStream {
  /**
   * Moves the stream between this member and a peer if needed. Called periodically during and after
   * an outage. Returns how many watches were moved.
   */
  check(): number;
  /** Whether a peer serves the stream, or is about to. */
  readonly isForwarded: boolean;
}

/** A call that failover has taken over: it is either waiting for a route or being forwarded. */
interface Taken {
  readonly method: LocalMethod;
  readonly request: Buffer;
  readonly scope: Scope;
  readonly sinceMs: number;
  forwarded?: { readonly link: PeerLink; readonly remote: ClientCall } | undefined;
}

export class Failover {
  /** Calls and streams that were redirected. */
  redirected = 0;
  isClosed = false;
  readonly forwarder: Forwarder;
  readonly methods = new Map<string, LocalMethod>();
  readonly #options: RpcOptions;
  readonly #search: PeerSearch;
  readonly #taken = new Map<ServerStream, Taken>();
  #takenBytes = 0;
  /**
   * Caches the `Scope` of each call that is queued on this member. During a stall these calls are
   * routed again at every heartbeat, and computing the scope means decoding the request.
   */
  readonly #admitted = new WeakMap<ServerCall, Taken>();
  /** Calls whose method the peer did not know. */
  readonly #unsupported = new WeakSet<ServerCall>();
  readonly #streams = new Map<ServerCall, MovableStream>();
  #redirects: Redirects | undefined;
  readonly #afterRecovery: (() => void)[] = [];
  #isReviewDue = false;
  #settleTimer: Timer | undefined;

  constructor(options: RpcOptions) {
    this.#options = options;
    this.forwarder = new Forwarder(options);
    this.#search = new PeerSearch(options, () => this.#reviewSoon());
  }

  /** Routes a new call. */
  enter(call: ServerStream, method: LocalMethod, request: Buffer): void {
    if (method.policy.duration !== "long") call.keptRequest = request;
    if (this.#options.member.serving.state === "serving" && this.#aheadOf(call) === "nobody") {
      return method.serve(call, request);
    }
    this.#redirects?.arrived(call, request);
    this.#route(call, this.#takenOf(method, request));
  }

  /**
   * Checks a call that is already queued on this member. If the member should no longer serve the
   * call, routes it again and returns true. The call must not have had any effect yet.
   */
  takesBack(call: ServerCall): boolean {
    if (this.#routeOfAdmitted(call) === "serve") return false;
    this.restart(call);
    return true;
  }

  /**
   * Like `takesBack`, for a call that failed on corrupt data. Only reads are routed again, because
   * a write may already have been applied.
   */
  takesBackRead(call: ServerCall): boolean {
    const [method, request] = [this.methods.get(call.path), call.keptRequest];
    if (method === undefined || request === undefined) return false;
    const isRead =
      method.policy.duration === "short" && scopeOf(method.policy, request) !== "write";
    return isRead && this.takesBack(call);
  }

  /**
   * Routes a call again after it was removed from the member's queues. The routing is deferred, so
   * that it runs outside the member's loop.
   */
  restart(call: ServerCall): void {
    const [method, request] = [this.methods.get(call.path), call.keptRequest];
    assert(method !== undefined && request !== undefined, "only a kept call can start over");
    const taken = this.#takenOf(method, request);
    this.#options.timers.soon(() => this.#route(call as ServerStream, taken));
  }

  /* Streams */

  track(call: ServerStream, stream: MovableStream): void {
    this.#streams.set(call, stream);
    call.atEnd(() => this.#streams.delete(call));
  }

  /** Returns the link to a peer to which `call` can be forwarded now, if there is one. */
  linkFor(call: ServerCall): PeerLink | undefined {
    return this.#reachOf(call) === "peer" ? this.#search.link : undefined;
  }

  /** Whether the stream can stay open because a peer serves it, or may soon do so. */
  keeps(call: ServerCall): boolean {
    const stream = this.#streams.get(call);
    if (stream === undefined) {
      const hasSteps = this.methods.get(call.path)?.policy.hasSteps === true;
      return hasSteps ? this.linkFor(call) !== undefined : this.#taken.has(call as ServerStream);
    }
    return this.#reachOf(call) === "searching" || stream.isForwarded;
  }

  /**
   * Tries to end a stream so that its client reopens it on another member. Does nothing unless this
   * member is stalled and can reach neither a serving peer nor a quorum. For `isHarmless`, see
   * `Redirects.redirectStream`.
   */
  redirectStream(call: ServerCall, isHarmless: boolean): void {
    if (!isStall(this.#options.member.serving.state) || this.#reachOf(call) !== "nobody") return;
    if (originOf(call) !== undefined) {
      if (isHarmless) this.#refuse(call);
    } else if (this.#outage.redirectStream(call, isHarmless)) this.redirected += 1;
  }

  /**
   * Runs `task` one election timeout after the member serves again, so that redirected clients can
   * retry first. If the member shuts down before it recovers, `task` runs at shutdown.
   */
  afterRecovery(task: () => void): void {
    this.#afterRecovery.push(task);
  }

  /* Checks */

  /** Must be called each time the member checks its serving state. */
  check(isHeartbeat: boolean): void {
    const { member, timers, electionTimeoutMs } = this.#options;
    const { state } = member.serving;
    this.#updateSearch();
    if (state === "serving" || state === "slow") {
      this.#redirects = undefined;
      for (const task of this.#afterRecovery.splice(0)) timers.after(electionTimeoutMs, task);
      if (this.#search.isIdle && this.#taken.size === 0)
        return this.forwarder.seen.reached(member.currentRevision);
    }
    if (isHeartbeat) {
      this.#search.heartbeat();
      this.#redirects?.heartbeat();
    }
    // Withdraw queued calls now: a stopping member fails them as soon as this method returns.
    if (state === "stopping") this.#withdraw();
    this.#reviewSoon();
  }

  /** Begins shutdown: stops waiting for the member to recover. Short forwarded calls may finish. */
  drain(): void {
    this.isClosed = true;
    for (const task of this.#afterRecovery.splice(0)) task();
    for (const [call, { method, forwarded }] of [...this.#taken]) {
      if (forwarded !== undefined && method.policy.duration === "short") continue;
      if (forwarded === undefined && retriesNoConnection(call)) this.#refuse(call);
      else failCall(call, errors.Stopped);
    }
    for (const stream of [...this.#streams.values()]) stream.check();
  }

  close(): void {
    this.#settleTimer?.cancel();
    this.#search.close();
  }

  #reviewSoon(): void {
    if (this.#isReviewDue) return;
    this.#isReviewDue = true;
    this.#options.timers.soon(() => {
      this.#isReviewDue = false;
      this.#withdraw();
      this.#reviewCalls();
      let moves = 0;
      for (const stream of this.#streams.values()) {
        moves += stream.check();
        if (moves >= MOVES_PER_SLICE) return this.#reviewSoon();
      }
    });
  }

  #withdraw(): void {
    const { serving } = this.#options.member;
    if (serving.state === "serving") return;
    serving.withdraw((requester) => {
      const route = isCall(requester) ? this.#routeOfAdmitted(requester) : "serve";
      return (
        route !== "serve" && route !== "wait" && route !== "time out" && route !== "overloaded"
      );
    }, WITHDRAWN);
  }

  #reviewCalls(): void {
    if (this.#redirects === undefined) return this.#routeTaken();
    const refused = this.#redirects.inOnePass(() => this.#routeTaken());
    this.redirected += refused;
  }

  #routeTaken(): void {
    for (const [call, taken] of [...this.#taken]) {
      const { forwarded, scope } = taken;
      if (forwarded === undefined) this.#route(call, taken);
      else if (scope !== "write" && !call.hasResponded && !this.#search.isHeard(forwarded.link)) {
        forwarded.remote.cancel();
      }
    }
  }

  /** Starts or stops the search for a peer. */
  #updateSearch(): void {
    this.#search.want(this.#needsPeer);
  }

  /* Facts */

  get #needsPeer(): boolean {
    const { member } = this.#options;
    const { state } = member.serving;
    if (!wantsPeer(state) || this.isClosed || isClusterCorrupt(member)) return false;
    // Search for a peer only if this member has client calls to forward. An ordinary learner serves
    // no clients, as in etcd. A read replica does, but must not forward while it is merely slow.
    // Its clients would see revisions that its store lacks, and it could no longer serve those
    // clients if its link then failed completely.
    const isServingReplica = member.replica.isServing && state !== "slow";
    return !member.isLearner || isServingReplica || state === "catching up";
  }

  /**
   * Where this call can be forwarded. A call is forwarded at most once, and a secret that arrived
   * over TLS is forwarded only to a peer that TLS has verified.
   */
  #reachOf(call: ServerCall): Reach {
    if (!this.#needsPeer || this.#unsupported.has(call)) return "nobody";
    if (call.peer.isTls && this.#search.link?.isVerified === false && this.#hasSecret(call))
      return "nobody";
    // The peer must check the client's certificates, so they must fit.
    if ((this.#options.certificates?.chainOf(call.peer).length ?? 0) > FIELD_BYTES_MAX)
      return "nobody";
    if (originOf(call) !== undefined) return "nobody";
    // The state may have changed since the last check.
    return this.#search.isWanted ? this.#search.reach : "searching";
  }

  /**
   * Whether the call carries a password or a JWT. Simple tokens are exempt, because the Raft log
   * already carries them over the peer network.
   */
  #hasSecret(call: ServerCall): boolean {
    const token = tokenOf(call) ?? "";
    if (isSigned(token) || parseBasicAuth(token) !== undefined) return true;
    return this.methods.get(call.path)?.policy.hasPassword === true;
  }

  #aheadOf(call: ServerCall): RouteFacts["ahead"] {
    const { seen } = this.forwarder;
    const { member } = this.#options;
    const revision = seen.ofHost(call);
    if (revision === 0 || revision <= member.currentRevision) return "nobody";
    return seen.ofClient(call) > member.currentRevision ? "its client" : "its host";
  }

  get #outage(): Redirects {
    const { member, clock } = this.#options;
    return (this.#redirects ??= new Redirects(member.serving, clock, this.forwarder.seen));
  }

  #takenOf(method: LocalMethod, request: Buffer): Taken {
    const sinceMs = this.#options.clock.monotonicMs();
    return { method, request, sinceMs, scope: scopeOf(method.policy, request) };
  }

  #routeOfAdmitted(call: ServerCall): CallRoute {
    const method = this.methods.get(call.path);
    if (method === undefined || call.keptRequest === undefined) return "serve";
    if (call.isOver || call.hasResponded) return "serve";
    const taken = this.#admitted.get(call) ?? this.#takenOf(method, call.keptRequest);
    this.#admitted.set(call, taken);
    return routeOf(this.#factsOf(call, taken));
  }

  #factsOf(call: ServerCall, { method: { policy }, request, scope, sinceMs }: Taken): RouteFacts {
    const { member, clock } = this.#options;
    const { state } = member.serving;
    const nowMs = clock.monotonicMs();
    const startMs = call.startMs ?? sinceMs;
    // Locks and streams may wait indefinitely. Other calls are subject to the request timeout.
    const hasTimeout = policy.duration === "short" || !forwardsItself(policy);
    const timeoutMs = hasTimeout ? requestTimeoutMsOf(this.#options) : Number.POSITIVE_INFINITY;
    // An operator must still be able to log in to a quarantined or halted member to examine it.
    const needsOperator = member.isQuarantined || state === "halted";
    return {
      state,
      isClosing: this.isClosed,
      isClusterCorrupt: isClusterCorrupt(member),
      reach: this.#reachOf(call),
      hasSpace: this.#takenBytes < TAKEN_BYTES_MAX || this.#taken.has(call as ServerStream),
      scope,
      isForwarded: originOf(call) !== undefined,
      isPinned:
        (member.leader === 0n && wantsLeader(call)) ||
        (needsOperator && policy.inQuarantine === "served"),
      // Streams need not wait for the store to catch up: a watch can start at a future revision.
      ahead: policy.duration === "endless" ? "nobody" : this.#aheadOf(call),
      hasDeadline: Number.isFinite(call.deadlineMs),
      usedShare: (nowMs - startMs) / Math.min(call.deadlineMs - startMs, timeoutMs),
      isOverdue: nowMs - sinceMs >= timeoutMs,
      retries: retriesOf(call, request),
      mayMove: this.#redirects?.mayMove(call) ?? call.connection !== undefined,
    };
  }

  /* Actions */

  #route(call: ServerStream, taken: Taken): void {
    if (hasGone(call, this.#options.clock.monotonicMs()))
      return failCall(call, errors.DeadlineExceeded);
    this.#updateSearch();
    switch (routeOf(this.#factsOf(call, taken))) {
      case "serve":
        return this.#serve(call, taken);
      case "forward":
        return this.#forward(call, taken);
      case "wait":
        return this.#take(call, taken);
      case "hold":
        this.#outage.askToReconnect(call);
        return this.#take(call, taken);
      case "redirect":
        return this.#redirect(call, taken);
      case "refuse":
        return this.#refuse(call);
      case "reset":
        this.redirected += 1;
        return call.refuse?.();
      case "time out":
        return failCall(call, errors.Timeout);
      case "overloaded":
        return failCall(call, errors.TooManyRequests);
    }
  }

  #serve(call: ServerStream, { method, request }: Taken): void {
    this.#release(call);
    method.serve(call, request);
  }

  #forward(call: ServerStream, taken: Taken): void {
    if (forwardsItself(taken.method.policy)) return this.#serve(call, taken);
    const { link } = this.#search;
    assert(link !== undefined, "a call is forwarded only over a link");
    this.#take(call, taken);
    const again = (isUnsupported: boolean): void => {
      if (isUnsupported) this.#unsupported.add(call);
      taken.forwarded = undefined;
      this.#reviewSoon();
    };
    const remote = this.forwarder.relay(link, call, taken.request, taken.scope === "write", again);
    taken.forwarded = { link, remote };
  }

  #redirect(call: ServerStream, taken: Taken): void {
    const outcome = this.#outage.redirect(call, taken.request);
    if (outcome === "stays") return this.#route(call, taken);
    if (outcome === "refused") return void (this.redirected += 1);
    this.#take(call, taken);
    this.#settleTimer ??= this.#options.timers.after(SETTLE_MS + 1, () => {
      this.#settleTimer = undefined;
      this.#reviewCalls();
    });
  }

  #refuse(call: ServerCall): void {
    this.redirected += 1;
    failCall(call, errors.NoConnection);
  }

  #take(call: ServerStream, taken: Taken): void {
    if (this.#taken.has(call)) return;
    this.#taken.set(call, taken);
    this.#takenBytes += TAKEN_CALL_BYTES + taken.request.length;
    call.atEnd(() => this.#release(call));
  }

  #release(call: ServerStream): void {
    const taken = this.#taken.get(call);
    if (taken === undefined) return;
    this.#taken.delete(call);
    this.#takenBytes -= TAKEN_CALL_BYTES + taken.request.length;
    assert(this.#taken.size > 0 || this.#takenBytes === 0, "only taken calls count as memory");
  }
}

function isCall(requester: Requester): requester is ServerCall {
  return "path" in requester;
}
