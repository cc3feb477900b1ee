/** Streaming calls as async iterators. A full receive queue applies backpressure. */
import { Code } from "#errors";
import { type ClientCall, type GrpcClient, INCARNATION_FIELD } from "#grpc";
import type { Clock, Timer } from "#io";
import { limitArguments } from "./arguments.ts";
import { offAbort, onAbort } from "./abort.ts";
import type { Waiter } from "./balancer.ts";
import type { CallContext } from "./call-context.ts";
import { cancelled, ClientError } from "./error.ts";
import { receivedError } from "./error-table.ts";
import { STREAM_MESSAGES_MAX } from "./limits.ts";
import type { Link } from "./link.ts";
import type { StreamMethod } from "./method.ts";
import type { CallOptions, Duplex } from "./types.ts";

export interface StreamOptions extends CallOptions {
  /**
   * Whether the caller can resume the stream on another endpoint. If so, the stream is ended when
   * its server goes silent.
   */
  readonly isResumed?: boolean;
}

/** Waits for a connection and opens one stream on it. */
export class StreamOpener<Q, R> implements Waiter {
  readonly endpoint: string | undefined;
  readonly failFast: boolean;
  readonly #core: CallContext;
  readonly #method: StreamMethod<Q, R>;
  readonly #options: StreamOptions;
  readonly #resolve: (stream: DuplexCall<Q, R>) => void;
  readonly #reject: (error: unknown) => void;
  #timer: Timer | undefined = undefined;
  #isDone = false;

  constructor(
    core: CallContext,
    method: StreamMethod<Q, R>,
    options: StreamOptions,
    resolve: (stream: DuplexCall<Q, R>) => void,
    reject: (error: unknown) => void,
  ) {
    const { endpoint } = options;
    this.#core = core;
    this.#method = method;
    this.#options = options;
    this.#resolve = resolve;
    this.#reject = reject;
    this.failFast = options.failFast ?? false;
    this.endpoint = endpoint === undefined ? undefined : core.options.endpoints.one(endpoint);
  }

  start(): void {
    const { signal, timeoutMs } = this.#options;
    if (signal?.aborted === true) return this.#reject(cancelled());
    onAbort(signal, this);
    if (timeoutMs !== undefined && timeoutMs !== Number.POSITIVE_INFINITY) {
      this.#timer = this.#core.timers.after(timeoutMs, () => this.#expire());
    }
    this.#go();
  }

  #go(): void {
    const { balancer } = this.#core;
    const link = balancer.pick(this.endpoint, this.#options.preferNearest, true);
    if (link === undefined) balancer.wait(this);
    else this.connected(link);
  }

  connected(link: Link): void {
    const { client, endpoint } = link;
    const core = this.#core;
    if (client === undefined) return this.#go();
    if (!core.needsLogin) return this.#open(client, endpoint);
    core.login(endpoint).then(
      () => {
        if (!this.#isDone) this.#go();
      },
      (error: ClientError) => this.failed(error),
    );
  }

  failed(error: ClientError): void {
    if (this.#isDone) return;
    this.#settle();
    this.#reject(error);
  }

  handleEvent(): void {
    this.failed(cancelled());
  }

  #expire(): void {
    this.failed(this.#core.timedOut(this, undefined, true));
  }

  #settle(): void {
    this.#isDone = true;
    offAbort(this.#options.signal, this);
    this.#timer?.cancel();
    this.#core.balancer.stopWaiting(this);
  }

  #open(client: GrpcClient, endpoint: string): void {
    this.#settle();
    const { signal, timeoutMs } = this.#options;
    const metadata = [...this.#core.metadata(this.#options), INCARNATION_FIELD, "?"];
    const { path, isBulk = false } = this.#method;
    const call = client.stream(
      path,
      timeoutMs === undefined || timeoutMs === Number.POSITIVE_INFINITY
        ? { metadata, isBulk }
        : { metadata, isBulk, timeoutMs },
    );
    call.isMovable = this.#options.isResumed === true && this.endpoint === undefined;
    const { clock, tokenNumber } = this.#core;
    const method = this.#method;
    this.#resolve(new DuplexCall({ call, method, endpoint, signal, clock, tokenNumber }));
  }
}

interface Reader<R> {
  resolve(result: IteratorResult<R, undefined>): void;
  reject(error: unknown): void;
}

export class DuplexCall<Q, R> implements Duplex<Q, R> {
  readonly endpoint: string;
  /**
   * The client's `tokenNumber` when the stream was opened, which identifies the auth token used.
   */
  readonly tokenNumber: number;
  readonly #clock: Clock;
  readonly #call: ClientCall;
  readonly #method: StreamMethod<Q, R>;
  readonly #signal: AbortSignal | undefined;
  #queue: R[] = [];
  #readers: Reader<R>[] = [];
  #drained: (() => void)[] = [];
  #isPaused = false;
  #isCancelled = false;
  /** Set when the stream has ended. `error` is undefined for status OK. */
  #end: { readonly error: ClientError | undefined } | undefined = undefined;

  constructor(options: {
    call: ClientCall;
    method: StreamMethod<Q, R>;
    endpoint: string;
    signal: AbortSignal | undefined;
    clock: Clock;
    tokenNumber: number;
  }) {
    const { call, signal } = options;
    this.#call = call;
    this.#clock = options.clock;
    this.tokenNumber = options.tokenNumber;
    this.#method = options.method;
    this.endpoint = options.endpoint;
    this.#signal = signal;
    call.onMessage = (message) => this.#receive(message);
    call.onDrain = () => this.#drain();
    call.onEnd = (code, message) => this.#ended(code, message);
    onAbort(signal, this);
  }

  handleEvent(): void {
    this.cancel();
  }

  /** The cluster's incarnation ID, once a message has come. "" if unset; undefined for etcd. */
  get incarnation(): string | undefined {
    return this.#call.headers?.get(INCARNATION_FIELD);
  }

  stayOnSilentHost(): void {
    this.#call.isMovable = false;
  }

  send(request: Q): Promise<void> {
    if (this.#end !== undefined) {
      const text = "the stream has ended";
      return Promise.reject(this.#end.error ?? new ClientError(Code.CANCELLED, text));
    }
    if (this.#call.send(this.#method.encode(request))) return Promise.resolve();
    return new Promise((resolve) => this.#drained.push(resolve));
  }

  halfClose(): void {
    this.#call.halfClose();
  }

  cancel(): void {
    this.#isCancelled = true;
    this.#queue = [];
    this.#call.cancel();
  }

  #receive(bytes: Buffer): void {
    let message: R;
    try {
      message = this.#method.decode(bytes);
    } catch (error) {
      this.#ended(
        Code.INTERNAL,
        `cannot decode a response of ${this.#method.path}: ${String(error)}`,
      );
      this.#call.cancel();
      return;
    }
    const reader = this.#readers.shift();
    if (reader !== undefined) {
      reader.resolve({ value: message, done: false });
      return;
    }
    this.#queue.push(message);
    if (this.#queue.length < STREAM_MESSAGES_MAX || this.#isPaused) return;
    this.#isPaused = true;
    this.#call.pauseMessages();
  }

  #drain(): void {
    const drained = this.#drained;
    this.#drained = [];
    for (const resolve of drained) resolve();
  }

  #ended(code: Code, message: string): void {
    if (this.#end !== undefined) return;
    offAbort(this.#signal, this);
    const { endpoint } = this;
    const isPastDeadline = this.#clock.monotonicMs() >= this.#call.deadlineMs;
    if (code === Code.OK) this.#end = { error: undefined };
    else if (this.#isCancelled) this.#end = { error: new ClientError(code, message, { endpoint }) };
    else this.#end = { error: receivedError(code, message, { endpoint, isPastDeadline }) };
    this.#drain();
    const readers = this.#readers;
    this.#readers = [];
    for (const reader of readers) this.#notifyEnd(reader);
  }

  #notifyEnd(reader: Reader<R>): void {
    const error = this.#end?.error ?? (this.#isCancelled ? cancelled() : undefined);
    if (error === undefined) reader.resolve({ value: undefined, done: true });
    else reader.reject(error);
  }

  next(): Promise<IteratorResult<R, undefined>> {
    return new Promise((resolve, reject) => {
      const reader: Reader<R> = { resolve, reject };
      if (this.#queue.length > 0 && this.#signal?.aborted === true) return reject(cancelled());
      const message = this.#queue.shift();
      if (message === undefined) {
        if (this.#end === undefined) this.#readers.push(reader);
        else this.#notifyEnd(reader);
        return;
      }
      resolve({ value: message, done: false });
      if (!this.#isPaused || this.#queue.length > 0) return;
      this.#isPaused = false;
      this.#call.resumeMessages();
    });
  }

  /** Waits for the first message without consuming it. Rejects if the stream fails first. */
  async first(): Promise<void> {
    const { value } = await this.next();
    if (value !== undefined) this.#queue.unshift(value);
  }

  return(): Promise<IteratorResult<R, undefined>> {
    this.cancel();
    return Promise.resolve({ value: undefined, done: true });
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}

limitArguments("stream", DuplexCall.prototype, { only: ["send", "halfClose", "cancel"] });
