/**
 * Multiplexes watches on one stream. If the stream is lost, each watch resumes from its own next
 * revision, on another endpoint if possible, unless the cluster was wiped or restored meanwhile.
 */
import { assert, AssertionError } from "#base";
import { Code } from "#errors";
import type { Timer } from "#io";
import type { ResponseHeader, WatchId, WatchRequest, WatchResponse } from "#wire";
import { pause } from "./abort.ts";
import type { Core } from "./core.ts";
import type { DuplexCall } from "./duplex.ts";
import { ClientError, closing, isRefusal } from "./error.ts";
import { isTransient, needsToken } from "./error-table.ts";
import type { Backoff } from "./backoff.ts";
import {
  CATCH_UP_POLL_MS,
  INCARNATION_POLL_MS,
  INCARNATION_POLLS_MAX,
  LOGINS_MAX,
  RETRY_MS_MAX,
} from "./limits.ts";
import { METHODS, STREAMS } from "./methods.ts";
import { CompactedError, type Subscription, type WatchHost } from "./watch.ts";

/** What all watches of a stream have in common. */
export interface WatchGroup {
  readonly requireLeader: boolean;
  readonly endpoint: string | undefined;
}

/** How often to request progress, so that idle watches have a recent revision to resume from. */
const PROGRESS_POLL_MS = 5_000;

type WatchStream = DuplexCall<WatchRequest, WatchResponse>;

interface Creation {
  readonly watchId: number;
  readonly subscription: Subscription;
}

export class ClientWatchHub implements WatchHost {
  readonly #core: Core;
  readonly #group: WatchGroup;
  readonly #subscriptions = new Set<Subscription>();
  readonly #byId = new Map<WatchId, Subscription>();
  readonly #backoff: Backoff;
  /** Pending create requests. The server responds to them in order. */
  #creating: Creation[] = [];
  #stream: WatchStream | undefined = undefined;
  /** The incarnation ID (it changes at a wipe or restore) of the current stream's cluster. */
  #incarnation: string | undefined = undefined;
  #incarnationPoll: Timer | undefined = undefined;
  #progressPoll: Timer | undefined = undefined;
  #catchUpPoll: Timer | undefined = undefined;
  /**
   * Who asked for the last progress notification: this hub's periodic poll, or the application.
   * "waiting caller" means that the application's request is still unanswered.
   */
  #progressFor: "hub" | "caller" | "waiting caller" = "caller";
  #abort = new AbortController();
  #isRunning = false;
  #lastId = 0;

  constructor(core: Core, group: WatchGroup) {
    this.#core = core;
    this.#group = group;
    this.#backoff = core.backoff();
  }

  add(subscription: Subscription): void {
    if (this.#core.isClosed) {
      subscription.fail(closing());
      return;
    }
    this.#subscriptions.add(subscription);
    if (this.#stream !== undefined) this.#create(subscription);
    else if (!this.#isRunning) void this.#run();
  }

  remove(subscription: Subscription): void {
    this.#subscriptions.delete(subscription);
    this.#cancel(subscription);
    if (this.#subscriptions.size === 0) this.#stop();
  }

  /**
   * Pauses a watch whose reader is too slow, by canceling it on the server. It would otherwise
   * block the other watches on the stream.
   */
  park(subscription: Subscription): void {
    subscription.isParked = true;
    this.#cancel(subscription);
  }

  unpark(subscription: Subscription): void {
    subscription.isParked = false;
    if (this.#stream !== undefined && !subscription.isOver) this.#create(subscription);
  }

  /** Asks the server for the revision up to which all watches have caught up (WA-13). */
  requestProgress(): void {
    this.#progressFor = "waiting caller";
    this.#send({ kind: "progress" });
  }

  close(): void {
    for (const subscription of this.#subscriptions) subscription.abort(closing());
    this.#stop();
  }

  #stop(): void {
    this.#abort.abort();
    this.#abort = new AbortController();
  }

  #send(request: WatchRequest): void {
    // Sending fails only if the stream has ended. Its watches are then recreated on a new stream.
    this.#stream?.send(request).catch(() => undefined);
  }

  #create(subscription: Subscription): void {
    assert(subscription.watchId === 0 && !subscription.isOver, "a watch was created twice");
    this.#lastId += 1;
    const watchId = this.#lastId;
    subscription.watchId = watchId;
    this.#creating.push({ watchId, subscription });
    this.#send({ kind: "create", create: subscription.request(watchId) });
  }

  #cancel(subscription: Subscription): void {
    const { watchId } = subscription;
    subscription.watchId = 0;
    // If the server has not confirmed the watch yet, `#created` cancels it when the confirmation
    // arrives.
    if (watchId !== 0 && this.#byId.delete(watchId)) this.#send({ kind: "cancel", watchId });
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#subscriptions.size > 0) {
      const error = await this.#runStream(this.#abort.signal);
      this.#stream = undefined;
      this.#incarnationPoll?.cancel();
      this.#progressPoll?.cancel();
      this.#catchUpPoll?.cancel();
      this.#catchUpPoll = undefined;
      this.#progressFor = "caller";
      this.#byId.clear();
      this.#creating = [];
      for (const subscription of this.#subscriptions) subscription.watchId = 0;
      for (const subscription of this.#subscriptions) {
        if (error !== undefined && this.#isFinal(subscription, error)) subscription.fail(error);
        else subscription.interrupted();
      }
      if (this.#subscriptions.size > 0) await this.#backoff.take(this.#abort.signal);
    }
    this.#isRunning = false;
  }

  /** Runs one stream until it ends. Returns its error, unless the hub itself has cancelled it. */
  async #runStream(signal: AbortSignal): Promise<ClientError | undefined> {
    try {
      const options = { ...this.#group, signal, isResumed: true };
      const stream = await this.#core.stream(STREAMS.watch, options);
      this.#stream = stream;
      for (const subscription of this.#subscriptions) {
        if (!subscription.isParked) this.#create(subscription);
      }
      await stream.first();
      this.#incarnation = stream.incarnation || undefined;
      if (stream.incarnation === "") this.#pollIncarnation(stream, INCARNATION_POLLS_MAX);
      this.#prepareToMove(stream);
      for await (const response of stream) {
        if (!response.canceled) this.#backoff.reset();
        this.#receive(response);
      }
    } catch (error) {
      const failure = this.#core.streamFailed(error, this.#stream);
      // A failed assertion is a bug. Fail all watches, since they might miss events if they
      // resumed.
      if (error instanceof AssertionError) for (const one of this.#subscriptions) one.fail(failure);
      // A cancellation is not a failure: either this hub canceled the stream itself, or the client
      // was closed and all watches have already ended.
      if (failure.code !== Code.CANCELLED) return failure;
    }
    return undefined;
  }

  /**
   * Whether `error` ends the watch. If its auth token is refused, a new watch logs in again at most
   * LOGINS_MAX times. An established watch does so indefinitely: its credentials have worked
   * before, so the refusal is due to a server restart or an auth change.
   */
  #isFinal(subscription: Subscription, error: unknown): boolean {
    const { remedy } = this.#core.meaningOf(error);
    if (remedy !== "login" || subscription.isEstablished) return remedy === "stop";
    subscription.logins += 1;
    return subscription.logins > LOGINS_MAX;
  }

  /**
   * Requests progress periodically, so that an idle watch has a recent, uncompacted revision to
   * resume from if its host goes silent. etcd's progress responses are not reliable enough to
   * resume from, so a stream to etcd stays on a silent host instead.
   */
  #prepareToMove(stream: WatchStream): void {
    if (stream.incarnation === undefined) return stream.stayOnSilentHost();
    this.#progressPoll = this.#core.timers.after(PROGRESS_POLL_MS, () => {
      if (this.#progressFor !== "waiting caller" && this.#core.balancer.size > 1) {
        this.#progressFor = "hub";
        this.#send({ kind: "progress" });
      }
      this.#prepareToMove(stream);
    });
  }

  /**
   * Finds out when the resumed watches have caught up, which events alone do not show. etcd may
   * answer a progress request too early or never, so there a pause in the events has to do.
   */
  #pollCatchUp(): void {
    this.#catchUpPoll ??= this.#core.timers.after(CATCH_UP_POLL_MS, () => {
      this.#catchUpPoll = undefined;
      const behind = [...this.#byId.values()].filter(({ isCatchingUp }) => isCatchingUp);
      if (behind.length === 0) return;
      if (this.#stream?.incarnation === undefined) for (const one of behind) one.polled();
      else {
        if (this.#progressFor !== "waiting caller") this.#progressFor = "hub";
        this.#send({ kind: "progress" });
      }
      this.#pollCatchUp();
    });
  }

  /** Polls for the incarnation ID, which a new cluster gets just after it begins to serve. */
  #pollIncarnation(stream: WatchStream, pollsLeft: number): void {
    const retry = (): void => {
      if (this.#stream !== stream || pollsLeft === 0) return;
      this.#incarnationPoll = this.#core.timers.after(INCARNATION_POLL_MS, () => {
        this.#pollIncarnation(stream, pollsLeft - 1);
      });
    };
    const options = { endpoint: stream.endpoint, signal: this.#abort.signal };
    this.#core
      .unaryWithIncarnation(METHODS.memberList, { linearizable: false }, options)
      .then(({ header, incarnation }) => {
        if (incarnation === undefined || this.#stream !== stream) return retry();
        this.#incarnation = incarnation;
        for (const subscription of this.#subscriptions) {
          const reset = subscription.resetDetector.checkIdentity(header, incarnation);
          if (reset !== undefined) subscription.fail(reset);
        }
      }, retry);
  }

  /**
   * Handles a member whose revision is below one that this watch has seen. The watch pauses until a
   * linearizable read shows whether the member lags, or the cluster was wiped or restored.
   */
  async #verifyRevision(subscription: Subscription, stream: WatchStream): Promise<void> {
    this.#cancel(subscription);
    const options = { endpoint: stream.endpoint, signal: this.#abort.signal };
    try {
      const { header } = await this.#core.unary(METHODS.range, subscription.probe, options);
      const reset = subscription.resetDetector.checkRevision(header);
      if (this.#stream !== stream || subscription.isOver) return;
      if (reset !== undefined) subscription.fail(reset);
      else if (subscription.watchId === 0 && !subscription.isParked) this.#create(subscription);
    } catch (error) {
      if (this.#stream !== stream) return;
      if (this.#isFinal(subscription, error)) subscription.fail(error as ClientError);
      // This member cannot serve the read. Cancel the stream, so that the next stream can try
      // another member.
      else stream.cancel();
    }
  }

  #receive(response: WatchResponse): void {
    if (response.created) {
      this.#created(response);
      return;
    }
    if (response.watchId === -1 && response.events.length === 0 && !response.canceled) {
      if (this.#progressFor === "waiting caller") this.#progressFor = "caller";
      for (const subscription of this.#byId.values()) {
        if (this.#stream?.incarnation !== undefined) subscription.advance(response.header);
        if (this.#progressFor !== "hub") subscription.tellProgress(response.header);
      }
      return;
    }
    const subscription = this.#byId.get(response.watchId);
    if (subscription === undefined) return;
    if (response.canceled) this.#canceled(subscription, response);
    else subscription.receive(response);
  }

  #created(response: WatchResponse): void {
    const creation = this.#creating.shift();
    if (creation === undefined) return;
    const { subscription, watchId } = creation;
    if (subscription.watchId !== watchId) {
      // The watch was ended or paused while its create request was pending.
      if (!response.canceled) this.#send({ kind: "cancel", watchId: response.watchId });
      return;
    }
    if (response.canceled) {
      this.#canceled(subscription, response);
      return;
    }
    // Servers before 3.4 choose the id themselves.
    subscription.watchId = response.watchId;
    this.#byId.set(response.watchId, subscription);
    const { header } = response;
    const { resetDetector } = subscription;
    const reset =
      this.#checkCluster(header) ?? resetDetector.checkIdentity(header, this.#incarnation);
    if (reset !== undefined) subscription.fail(reset);
    else if (header.revision >= resetDetector.revision) subscription.accepted(header);
    else void this.#verifyRevision(subscription, this.#stream as WatchStream);
    if (subscription.isCatchingUp) this.#pollCatchUp();
  }

  /** Returns an error if the client's endpoints belong to different clusters. */
  #checkCluster({ clusterId }: ResponseHeader): ClientError | undefined {
    if (this.#group.endpoint !== undefined || clusterId === 0n) return undefined;
    const { balancer } = this.#core;
    const link = balancer.linkOf((this.#stream as WatchStream).endpoint);
    if (balancer.clusters.note(link, clusterId)) return undefined;
    return balancer.clusters.refuse(this.#core.metadata({}, true));
  }

  #canceled(subscription: Subscription, response: WatchResponse): void {
    this.#byId.delete(response.watchId);
    subscription.watchId = 0;
    if (response.compactRevision > 0) {
      subscription.fail(new CompactedError(response.compactRevision));
    } else if (response.cancelReason !== "") {
      subscription.interrupted();
      void this.#refused(subscription, parseCancelReason(response.cancelReason));
    } else {
      this.#create(subscription);
    }
  }

  /**
   * Handles a watch that the server refused, by failing or retrying it. A retry with a new auth
   * token restarts the whole stream, because the token is sent only when a stream opens.
   */
  async #refused(subscription: Subscription, error: ClientError): Promise<void> {
    const core = this.#core;
    const stream = this.#stream as WatchStream;
    const { remedy } = core.meaningOf(error);
    if (remedy === "report" && subscription.isEstablished) {
      // The cause, such as a member's watch limit, may go away. Retry only this watch.
      await pause(core.timers, core.options.jitter(RETRY_MS_MAX), this.#abort.signal);
      const isIdle = subscription.watchId === 0 && !subscription.isParked && !subscription.isOver;
      if (this.#stream === stream && isIdle) this.#create(subscription);
      return;
    }
    // Treat "permission denied" as final only after a new token has been tried. etcd 3.5.0 also
    // sends that error to a watch whose token has expired.
    const isDoubtful =
      isRefusal(error, "PermissionDenied") &&
      core.options.credentials !== undefined &&
      subscription.logins === 0;
    if (!isDoubtful && (!isTransient(remedy) || this.#isFinal(subscription, error))) {
      return subscription.fail(isRefusal(error, "Compacted") ? new CompactedError(0) : error);
    }
    if (isDoubtful) subscription.logins += 1;
    try {
      // After "permission denied", discard the client's current token even if it is newer than the
      // stream's token, since it may have expired too.
      if (isDoubtful) core.discardToken(core.tokenNumber);
      else if (needsToken(remedy)) core.discardToken(stream.tokenNumber);
      await core.login();
    } catch (failure) {
      // If the login fails for good, fail only this watch. The others keep the stream's token.
      if (core.meaningOf(failure).remedy === "stop") return subscription.fail(error);
    }
    stream.cancel();
  }
}

const STATUS = /^rpc error: code = (\w+) desc = (.*)$/s;

/**
 * Converts the server's reason for canceling a watch into an error. The reason is either a gRPC
 * status as Go prints it, or plain text (WA-03..07).
 */
function parseCancelReason(reason: string): ClientError {
  const match = STATUS.exec(reason);
  if (match === null) return new ClientError(Code.UNKNOWN, reason);
  const name = (match[1] as string).replaceAll(/[A-Z]/g, (letter) => `_${letter}`).toUpperCase();
  const code = name === "_CANCELED" ? Code.CANCELLED : CODES[name.slice(1)];
  return new ClientError(code ?? Code.UNKNOWN, match[2] as string);
}

const CODES: Readonly<Record<string, Code | undefined>> = Code;
