/**
 * Runs one unary call with all its retries (FR-34). error-table.ts decides which errors are
 * retried. The call first tries the other endpoints and then backs off, all within its deadline. It
 * skips a member that has no leader as long as another member may have one.
 */
import { assert } from "#base";
import { Code, errors } from "#errors";
import { type ClientCall, INCARNATION_FIELD } from "#grpc";
import { backoffMs, type Timer } from "#io";
import { offAbort, onAbort } from "./abort.ts";
import type { Waiter } from "./balancer.ts";
import type { CallContext } from "./call-context.ts";
import { cancelled, ClientError, rejectWithCaller } from "./error.ts";
import { needsToken, receivedError, type Remedy } from "./error-table.ts";
import {
  ATTEMPTS_MAX,
  LEADER_SEARCH_ROUNDS_MAX,
  LOGINS_MAX,
  QUOTA_WAIT_MS_MAX,
  RETRY_MS_MAX,
  RETRY_MS_MIN,
} from "./limits.ts";
import type { Link } from "./link.ts";
import { METHODS } from "./methods.ts";
import type { UnaryMethod } from "./method.ts";
import type { Sender } from "./send-queue.ts";
import type { MaybeHeaderResponse, WriteOptions } from "./types.ts";

/**
 * The write methods for which a "no leader" error proves that the write had no effect, because a
 * member returns it only before it processes the request. Other writes may get that error after
 * being forwarded to the leader.
 */
const UNFORWARDED_WRITES: ReadonlySet<string> = new Set([
  "/etcdserverpb.KV/Put",
  "/etcdserverpb.KV/DeleteRange",
  "/etcdserverpb.KV/Txn",
  "/etcdserverpb.KV/Compact",
  "/etcdserverpb.Lease/LeaseGrant",
  "/etcdserverpb.Lease/LeaseRevoke",
]);

export interface UnaryOptions extends WriteOptions {
  /** Called with the monotonic start time of each attempt, including the one that succeeds. */
  readonly onSent?: ((nowMs: number) => void) | undefined;
  /** Called for each attempt that ends without a response, and may take effect all the same. */
  readonly onUnknownOutcome?: (() => void) | undefined;
  /** Receives the cluster's incarnation ID, if the server has one, before the call resolves. */
  readonly onIncarnation?: ((incarnation: string) => void) | undefined;
}

export class UnaryCall<Q, R> implements Waiter, Sender {
  readonly endpoint: string | undefined;
  readonly failFast: boolean;
  readonly #core: CallContext;
  readonly #method: UnaryMethod<Q, R>;
  readonly #bytes: Buffer;
  readonly #options: UnaryOptions;
  readonly #resolve: (response: R | Promise<never>) => void;
  readonly #timeoutMs: number;
  #deadlineMs: number;
  /** The attempts so far, excluding those that a rate quota refused. */
  #attempts = 0;
  #rateRefusals = 0;
  /**
   * How often the call has moved away from a silent server. This is limited, since the call itself
   * may be what stalls the servers.
   */
  #moves = 0;
  #quotaEndMs = Number.POSITIVE_INFINITY;
  /** Whether the current attempt asks the member to refuse it if the member has no leader. */
  #seeksLeader = false;
  #queuedOn: Link | undefined = undefined;
  /** How often a token was refused as invalid, and how often as outdated. */
  readonly #logins = { login: 0, refresh: 0 };
  #tokenNumber = 0;
  /** Whether any attempt so far had an unknown outcome, and so may have taken effect. */
  #mayBeApplied = false;
  /**
   * The number of consecutive DATA_LOSS errors. The call fails when it reaches the number of
   * endpoints that the call may use.
   */
  #dataLossCount = 0;
  #isDone = false;
  /** The deadline or backoff timer; undefined while an attempt is in flight. */
  #timer: Timer | undefined = undefined;
  #call: ClientCall | undefined = undefined;
  #lastLink: Link | undefined = undefined;
  #lastError: ClientError | undefined = undefined;

  constructor(
    core: CallContext,
    method: UnaryMethod<Q, R>,
    bytes: Buffer,
    options: UnaryOptions,
    resolve: (response: R | Promise<never>) => void,
  ) {
    const { endpoint } = options;
    this.#core = core;
    this.#method = method;
    this.#bytes = bytes;
    this.#options = options;
    this.#resolve = resolve;
    this.endpoint = endpoint === undefined ? undefined : core.options.endpoints.one(endpoint);
    this.failFast = options.failFast ?? false;
    this.#timeoutMs = options.timeoutMs ?? core.options.timeoutMs;
    this.#deadlineMs = core.clock.monotonicMs() + this.#timeoutMs;
  }

  get bytes(): number {
    return this.#bytes.length;
  }

  get isDone(): boolean {
    return this.#isDone;
  }

  start(): void {
    const { signal } = this.#options;
    const max = this.#core.options.sendBytesMax;
    if (this.#bytes.length > max) {
      const text = `trying to send message larger than max (${this.#bytes.length} vs. ${max})`;
      this.#fail(new ClientError(Code.RESOURCE_EXHAUSTED, text, { isUnprocessed: true }));
    } else if (signal?.aborted === true) {
      this.#fail(cancelled());
    } else {
      onAbort(signal, this);
      this.#go();
    }
  }

  /** Cancels the call. This is the listener for its signal's "abort" event. */
  handleEvent(): void {
    const call = this.#call;
    if (call !== undefined) this.#noteUnknownOutcome();
    this.#fail(cancelled());
    call?.cancel();
  }

  #go(): void {
    const link = this.#core.balancer.pick(this.endpoint, this.#options.preferNearest);
    if (link === undefined) this.#wait();
    else this.#attempt(link);
  }

  #wait(): void {
    this.#startTimer();
    this.#core.balancer.wait(this);
  }

  #startTimer(): void {
    const leftMs = this.#deadlineMs - this.#core.clock.monotonicMs();
    if (leftMs === Number.POSITIVE_INFINITY) return;
    this.#timer = this.#core.timers.after(Math.max(leftMs, 0), () => this.#expire());
  }

  #stopTimer(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  connected(link: Link): void {
    this.#stopTimer();
    this.#attempt(link);
  }

  failed(error: ClientError): void {
    this.#fail(error);
  }

  #queue(link: Link): void {
    if (!link.sendQueue.add(this)) {
      const text = "too many calls are waiting to be sent";
      return this.#fail(new ClientError(Code.RESOURCE_EXHAUSTED, text, { isUnprocessed: true }));
    }
    this.#queuedOn = link;
    this.#core.balancer.waitToRetry(this);
    this.#startTimer();
  }

  resume(): void {
    const link = this.#queuedOn as Link;
    this.#queuedOn = undefined;
    this.#stopTimer();
    this.#core.balancer.stopWaiting(this);
    if (link.client === undefined || link.isClosed) this.#go();
    else this.#attempt(link, true);
  }

  #attempt(link: Link, hasTurn = false): void {
    assert(!this.#isDone && this.#call === undefined, "a call was sent twice, or after its end");
    const client = link.client;
    if (client === undefined) return this.#wait();
    const { balancer, clock, needsLogin } = this.#core;
    if (needsLogin && !this.#isLogin) return this.#logIn(link);
    if (this.endpoint === undefined && !this.#isLogin && balancer.clusters.areMixed) {
      return this.#fail(balancer.clusters.refuse(this.#core.metadata({}, true)));
    }
    const nowMs = clock.monotonicMs();
    const leftMs = this.#deadlineMs - nowMs;
    if (leftMs <= 0) return this.#expire();
    if (!hasTurn && !link.sendQueue.admits(this.bytes)) return this.#queue(link);
    link.sendQueue.began(this.bytes);
    link.callBegan(nowMs);
    this.#seeksLeader = this.#maySeekLeader(link, nowMs);
    this.#options.onSent?.(nowMs);
    this.#attempts += 1;
    this.#lastLink = link;
    this.#tokenNumber = this.#core.tokenNumber;
    const { onIncarnation } = this.#options;
    const fields = this.#core.metadata(this.#options, this.#seeksLeader);
    const metadata = onIncarnation === undefined ? fields : [...fields, INCARNATION_FIELD, "?"];
    const options =
      leftMs === Number.POSITIVE_INFINITY ? { metadata } : { metadata, timeoutMs: leftMs };
    let isEnded = false;
    const call = client.unary(
      this.#method.path,
      this.#bytes,
      (code, message, response, ended) => {
        isEnded = true;
        this.#call = undefined;
        const isAbandoned = this.#isDone || code === Code.DEADLINE_EXCEEDED;
        link.callEnded(clock.monotonicMs(), !isAbandoned);
        link.sendQueue.ended(this.bytes);
        if (this.#isDone) return;
        if (code !== Code.OK) return this.#refused(code, message, ended.isUnprocessed, link);
        const incarnation = onIncarnation && ended.headers?.get(INCARNATION_FIELD);
        if (incarnation) onIncarnation?.(incarnation);
        this.#succeed(response as Buffer, link);
      },
      options,
    );
    call.isMovable = this.#isMovable;
    if (!isEnded) this.#call = call;
  }

  /**
   * Whether to ask the member to refuse this attempt if it has no leader. It would otherwise hold
   * the call until it times out, although another member could serve it.
   */
  #maySeekLeader(link: Link, nowMs: number): boolean {
    const { balancer } = this.#core;
    return (
      this.endpoint === undefined &&
      this.#attempts < LEADER_SEARCH_ROUNDS_MAX * balancer.size &&
      balancer.hasAlternativeTo(link, nowMs) &&
      (this.#isRepeatable || UNFORWARDED_WRITES.has(this.#method.path))
    );
  }

  get #isLogin(): boolean {
    return (this.#method as unknown) === METHODS.authenticate;
  }

  get #isRepeatable(): boolean {
    return this.#method.repeat !== "write" || this.#options.isRepeatable === true;
  }

  /**
   * Whether the call may be resent to another server if its server goes silent. A write may not,
   * even if it is repeatable: a server that has only paused would apply the write late.
   */
  get #isMovable(): boolean {
    if (this.endpoint !== undefined || this.#moves >= this.#core.balancer.size - 1) return false;
    return this.#method.repeat === "read" || this.#isLogin;
  }

  #succeed(bytes: Buffer, link: Link): void {
    let response: R;
    try {
      response = this.#method.decode(bytes);
    } catch (error) {
      const text = `cannot decode the response of ${this.#method.path}: ${String(error)}`;
      this.#noteUnknownOutcome();
      this.#fail(new ClientError(Code.INTERNAL, text, { endpoint: this.#lastLink?.endpoint }));
      return;
    }
    const clusterId = (response as MaybeHeaderResponse | undefined)?.header?.clusterId;
    const { clusters } = this.#core.balancer;
    if (clusterId && this.endpoint === undefined && !clusters.note(link, clusterId)) {
      this.#noteUnknownOutcome();
      this.#fail(clusters.refuse(this.#core.metadata({}, true)));
      return;
    }
    this.#end();
    this.#resolve(response);
  }

  #noteUnknownOutcome(): void {
    this.#mayBeApplied = true;
    this.#options.onUnknownOutcome?.();
  }

  #refused(code: Code, text: string, isUnprocessed: boolean, link: Link): void {
    const core = this.#core;
    const { endpoint } = link;
    const isPastDeadline = core.clock.monotonicMs() >= this.#deadlineMs;
    const error = receivedError(code, text, { endpoint, isPastDeadline, isUnprocessed });
    const { effect, remedy } = core.meaningOf(error);
    const isTurnedAway = this.#seeksLeader && text === errors.NoLeader.message;
    const hadNoEffect = effect === "none" || isTurnedAway;
    if (!hadNoEffect) this.#noteUnknownOutcome();
    if (link.client?.isLate === true) this.#moves += 1;
    if (remedy === "failover") core.balancer.suspect(link);
    if (core.isClosed || this.#attempts >= ATTEMPTS_MAX) this.#fail(error);
    else if (needsToken(remedy)) this.#renewToken(error, remedy, link);
    else if (remedy === "wait") this.#waitForQuota(error);
    else if (remedy === "failover" && (hadNoEffect || this.#isRepeatable)) this.#failOver(error);
    else this.#fail(error);
  }

  #renewToken(error: ClientError, remedy: Remedy, link: Link): void {
    const logins = this.#logins;
    logins[remedy === "login" ? "login" : "refresh"] += 1;
    if (logins.login > LOGINS_MAX) return this.#fail(error);
    this.#lastError = error;
    if (this.#isLogin) return this.#backOff(this.#attempts - 1);
    this.#core.discardToken(this.#tokenNumber);
    if (logins.refresh > LOGINS_MAX) this.#backOff(logins.refresh - LOGINS_MAX - 1);
    else this.#logIn(link);
  }

  #failOver(error: ClientError): void {
    const { balancer, clock } = this.#core;
    const width = this.endpoint === undefined ? balancer.size : 1;
    // Fail at once if the only endpoint is a learner, or all endpoints report data loss. Retrying
    // on the same members would not help.
    const isOnlyLearner = error.id === "NotSupportedForLearner" && width === 1;
    this.#dataLossCount = error.code === Code.DATA_LOSS ? this.#dataLossCount + 1 : 0;
    const isLate = error.code === Code.DEADLINE_EXCEEDED && clock.monotonicMs() >= this.#deadlineMs;
    if (isOnlyLearner || this.#dataLossCount >= width || isLate) return this.#fail(error);
    this.#lastError = error;
    if (this.#attempts % width !== 0) this.#go();
    else this.#backOff(Math.floor(this.#attempts / width) - 1);
  }

  /**
   * Waits and retries after a rate quota refusal. If the call would time out while waiting, it
   * fails with the quota's error instead, which is more informative than a timeout.
   */
  #waitForQuota({ code, message, endpoint }: ClientError): void {
    const error = new ClientError(code, message, { endpoint, isUnprocessed: true });
    const { clock, options } = this.#core;
    const nowMs = clock.monotonicMs();
    const delayMs = this.#delayMsOf(this.#rateRefusals);
    this.#attempts -= 1;
    this.#rateRefusals += 1;
    this.#lastError = error;
    this.#quotaEndMs = Math.min(this.#quotaEndMs, nowMs + QUOTA_WAIT_MS_MAX);
    if (options.waitsForQuota) this.#deadlineMs = nowMs + delayMs + this.#timeoutMs;
    if (nowMs + delayMs >= Math.min(this.#deadlineMs, this.#quotaEndMs)) this.#fail(error);
    else this.#retryAfter(delayMs);
  }

  #delayMsOf(round: number): number {
    return this.#core.options.jitter(backoffMs(round, RETRY_MS_MIN, RETRY_MS_MAX));
  }

  #backOff(round: number): void {
    this.#retryAfter(this.#delayMsOf(round));
  }

  #retryAfter(delayMs: number): void {
    const { clock, timers } = this.#core;
    const leftMs = this.#deadlineMs - clock.monotonicMs();
    this.#core.balancer.waitToRetry(this);
    this.#timer = timers.after(Math.max(0, Math.min(delayMs, leftMs)), () => {
      this.#timer = undefined;
      this.#core.balancer.stopWaiting(this);
      if (this.#deadlineMs <= clock.monotonicMs()) this.#expire();
      else this.#go();
    });
  }

  #logIn(link: Link): void {
    this.#startTimer();
    this.#core.login(link.endpoint).then(
      () => {
        if (this.#isDone) return;
        this.#stopTimer();
        this.#go();
      },
      (error: unknown) => this.#loginFailed(error),
    );
  }

  /**
   * Retries after a transient login failure. The login is shared and may have begun long before
   * this call, so the call may still have time left.
   */
  #loginFailed(error: unknown): void {
    if (this.#isDone || this.#core.meaningOf(error).remedy !== "failover") return this.#fail(error);
    this.#lastError = error as ClientError;
    this.#stopTimer();
    this.#backOff(0);
  }

  #expire(): void {
    const last = this.#lastError;
    let cause = last?.id === "DeadlineExceeded" ? last.detail : last?.message;
    if (this.#queuedOn !== undefined) cause = "the call was still queued behind earlier requests";
    this.#fail(this.#core.timedOut(this, cause, true));
  }

  #fail(error: unknown): void {
    if (this.#isDone) return;
    this.#end();
    // Clear `isUnprocessed` if an earlier attempt may have taken effect.
    const isMisleading = this.#mayBeApplied && error instanceof ClientError && error.isUnprocessed;
    if (!isMisleading) return this.#reject(error);
    const { code, message, endpoint, detail, connectionCodes } = error;
    this.#reject(new ClientError(code, message, { endpoint, detail, connectionCodes }));
  }

  #reject(error: unknown): void {
    this.#resolve(rejectWithCaller(error));
  }

  #end(): void {
    assert(!this.#isDone, "a call got two results");
    this.#isDone = true;
    offAbort(this.#options.signal, this);
    this.#timer?.cancel();
    // Unregister the call even if it had no timer, because a call without a timeout may also be
    // waiting for a connection.
    this.#core.balancer.stopWaiting(this);
  }
}
