/** Starts a client's calls, and holds what they share: endpoints, clock, auth token and limits. */
import { assert } from "#base";
import { Code, errors } from "#errors";
import type { HeaderList } from "#http2";
import type { Clock, Timers } from "#io";
import { Backoff } from "./backoff.ts";
import type { Balancer, Waiter } from "./balancer.ts";
import type { CallContext, CoreOptions } from "./call-context.ts";
import { ClientError, closing, isRefusal, rejectWithCaller } from "./error.ts";
import { type Meaning, meaningOf, needsToken } from "./error-table.ts";
import { LOGINS_MAX, QUOTA_WAIT_MS_MAX } from "./limits.ts";
import type { StreamMethod, UnaryMethod } from "./method.ts";
import { METHODS } from "./methods.ts";
import { type DuplexCall, StreamOpener, type StreamOptions } from "./duplex.ts";
import type { CallOptions } from "./types.ts";
import { UnaryCall, type UnaryOptions } from "./unary-call.ts";

const LEADER_FIELD = ["hasleader", "true"];
const NO_FIELDS: HeaderList = [];
/** The token that a login stores if the cluster has authentication disabled. */
const NO_TOKEN = "";

export class Core implements CallContext {
  readonly options: CoreOptions;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly balancer: Balancer;
  tokenNumber = 0;
  readonly #closers = new Set<() => void>();
  #token: string | undefined;
  #fields: HeaderList = NO_FIELDS;
  #leaderFields: HeaderList = LEADER_FIELD;
  #login: Promise<void> | undefined = undefined;

  constructor(options: CoreOptions) {
    this.options = options;
    this.clock = options.clock;
    this.timers = options.timers;
    this.balancer = options.balancer;
    this.#setToken(options.token);
  }

  unary<Q, R>(method: UnaryMethod<Q, R>, request: Q, options: UnaryOptions = {}): Promise<R> {
    return new Promise((resolve) => {
      new UnaryCall(this, method, method.encode(request), options, resolve).start();
    });
  }

  /** Like `unary`, but also returns the incarnation ID, which changes at a wipe or restore. */
  async unaryWithIncarnation<Q, R>(
    method: UnaryMethod<Q, R>,
    request: Q,
    options: CallOptions,
  ): Promise<R & { readonly incarnation: string | undefined }> {
    let incarnation: string | undefined;
    const onIncarnation = (value: string): void => {
      incarnation = value;
    };
    const response = await this.unary(method, request, { ...options, onIncarnation });
    return { ...response, incarnation };
  }

  /** Opens a stream once an endpoint is connected. */
  stream<Q, R>(method: StreamMethod<Q, R>, options: StreamOptions = {}): Promise<DuplexCall<Q, R>> {
    return new Promise((resolve) => {
      const reject = (error: unknown): void => resolve(rejectWithCaller(error));
      new StreamOpener(this, method, options, resolve, reject).start();
    });
  }

  /**
   * Sends one request on a new stream and waits for the first response, logging in again if the
   * token is rejected, and waiting for a rate quota. Without `timeoutMs`, it fails fast if no
   * server can be reached.
   */
  async ask<Q, R>(
    method: StreamMethod<Q, R>,
    request: Q,
    options: CallOptions,
  ): Promise<DuplexCall<Q, R>> {
    const failFast = options.failFast ?? options.timeoutMs === undefined;
    const backoff = this.backoff();
    const timeoutMs = options.timeoutMs ?? this.options.timeoutMs;
    const waitMs = this.options.waitsForQuota ? QUOTA_WAIT_MS_MAX : timeoutMs;
    const quotaEndMs = this.clock.monotonicMs() + Math.min(waitMs, QUOTA_WAIT_MS_MAX);
    for (let logins = 0, moves = 1; ;) {
      const stream = await this.stream(method, { ...options, failFast });
      try {
        await stream.send(request);
        stream.halfClose();
        await stream.first();
        return stream;
      } catch (error) {
        const { remedy } = this.meaningOf(error);
        if (remedy === "wait" && this.clock.monotonicMs() < quotaEndMs) {
          await backoff.take(options.signal);
          continue;
        }
        // This member cannot serve the call, so try another. Make at most as many attempts as there
        // are endpoints.
        if (remedy === "failover" && options.endpoint === undefined && moves < this.balancer.size) {
          moves += 1;
          this.streamFailed(error, stream);
          continue;
        }
        if (!needsToken(remedy) || logins === LOGINS_MAX) throw error;
      }
      logins += 1;
      this.discardToken(stream.tokenNumber);
    }
  }

  /** The gRPC metadata for a call. */
  metadata(options: CallOptions, seeksLeader = false): HeaderList {
    const needsLeader = seeksLeader || (options.requireLeader ?? this.options.requireLeader);
    return needsLeader ? this.#leaderFields : this.#fields;
  }

  #setToken(token: string | undefined): void {
    this.#token = token;
    this.tokenNumber += 1;
    this.#fields = token === undefined || token === NO_TOKEN ? NO_FIELDS : ["token", token];
    this.#leaderFields = [...LEADER_FIELD, ...this.#fields];
  }

  /** Whether the client must authenticate before it sends a call. */
  get needsLogin(): boolean {
    return this.options.credentials !== undefined && this.#token === undefined;
  }

  backoff(): Backoff {
    return new Backoff(this.timers, this.options.jitter);
  }

  meaningOf(error: unknown): Meaning {
    return meaningOf(error, this.options.credentials !== undefined);
  }

  /** Makes the next call log in, unless the refused token has been replaced already. */
  discardToken(tokenNumber: number): void {
    assert(this.options.credentials !== undefined, "a token was discarded that cannot be renewed");
    if (tokenNumber === this.tokenNumber) this.#setToken(undefined);
  }

  /**
   * Fetches an auth token if the client has none. Concurrent callers share one request, which may
   * go to any configured endpoint. If none is connected, the request goes to `connected`, the
   * endpoint that the caller has a connection to.
   */
  login(connected?: string): Promise<void> {
    this.#login ??= this.#authenticate(connected).finally(() => {
      this.#login = undefined;
    });
    return this.#login;
  }

  async #authenticate(connected: string | undefined): Promise<void> {
    const { credentials } = this.options;
    if (credentials === undefined || this.#token !== undefined) return;
    const endpoint = this.balancer.pick() === undefined ? connected : undefined;
    const options = { endpoint, isRepeatable: true };
    try {
      this.#setToken(await this.unary(METHODS.authenticate, credentials, options));
    } catch (error) {
      // Credentials may be configured before auth is enabled. Calls then carry no token.
      if (!isRefusal(error, "AuthNotEnabled")) throw error;
      this.#setToken(NO_TOKEN);
    }
  }

  /** The error of a call whose time has run out. `cause` is what it last failed with. */
  timedOut(waiter: Waiter, cause: string | undefined, isUnprocessed: boolean): ClientError {
    const { balancer, options } = this;
    const detail = balancer.failureOf(waiter) || cause;
    const endpoint = waiter.endpoint ?? (balancer.size === 1 ? balancer.endpoints[0] : undefined);
    const { code, message } = errors.DeadlineExceeded;
    const text = detail === undefined || options.likeEtcdctl ? message : `${message}: ${detail}`;
    const connectionCodes = balancer.failureCodesOf(waiter);
    return new ClientError(code, text, { detail, connectionCodes, endpoint, isUnprocessed });
  }

  /**
   * Handles a stream's failure so that the next stream can succeed: depending on the error, it
   * avoids the endpoint or discards the auth token. Returns the failure as a ClientError.
   */
  streamFailed(
    error: unknown,
    stream: Pick<DuplexCall<never, unknown>, "endpoint" | "tokenNumber"> | undefined,
  ): ClientError {
    if (!(error instanceof ClientError)) return new ClientError(Code.INTERNAL, String(error));
    if (stream === undefined) return error;
    const { remedy } = this.meaningOf(error);
    if (remedy === "failover") this.balancer.suspect(this.balancer.linkOf(stream.endpoint));
    else if (needsToken(remedy)) this.discardToken(stream.tokenNumber);
    return error;
  }

  get isClosed(): boolean {
    return this.balancer.isClosed;
  }

  /** `run` will be called when the client is closed. Returns a function that undoes this. */
  onClose(run: () => void): () => void {
    if (this.isClosed) throw closing();
    this.#closers.add(run);
    return () => this.#closers.delete(run);
  }

  close(): void {
    for (const run of this.#closers) run();
    this.#closers.clear();
    this.balancer.close();
  }
}
