/** A gRPC client over an existing connection. Resolving, balancing and retries are in client/. */
import { Code } from "#errors";
import {
  ErrorCode,
  type HeaderBlock,
  type HeaderList,
  Http2Connection,
  type Http2Events,
  PreparedHeaders,
  type Stream,
} from "#http2";
import type { Clock, Connection, Timer, Timers } from "#io";
import { ClientCall, type ClientHost, type UnaryDone } from "./client-call.ts";
import { type ByteCounts, Driver } from "./driver.ts";
import { FlushQueue } from "./flush-queue.ts";
import { Keepalive } from "./keepalive.ts";
import {
  CLIENT_WAITING_CALLS_MAX,
  GRPC_LIMITS_DEFAULT,
  type GrpcLimits,
  TICK_MS,
} from "./limits.ts";
import { BufferBudget } from "./message-reader.ts";
import { Silence } from "./silence.ts";
import { formatTimeout } from "./status.ts";

export interface ClientOptions {
  /** The server's host and port, sent as the `:authority` header. */
  readonly authority: string;
  readonly scheme?: "http" | "https";
  readonly userAgent?: string;
  /** Fields sent with each call (name, value, ...), such as a token. */
  readonly metadata?: HeaderList;
  readonly limits?: Partial<GrpcLimits>;
  /** If absent, no keepalive pings are sent. */
  readonly keepalive?: {
    readonly timeMs: number;
    readonly timeoutMs: number;
    readonly permitWithoutStream: boolean;
  };
  /**
   * Enables probes that detect an unresponsive server (silence.ts). If absent, no probes are sent,
   * and `GrpcClient.isLate` is always false.
   */
  readonly silence?: {
    /**
     * Returns what the client is waiting for: "call" for a call's response, or "stream" for
     * messages on a stream. Returns undefined if the server need not be probed.
     */
    readonly awaited: () => "call" | "stream" | undefined;
    /** Called at each tick while the server is silent and calls are open. */
    readonly onSilent: () => void;
  };
  /** Called when the server's SETTINGS arrive. From then on, calls are sent immediately. */
  readonly onReady?: () => void;
  /**
   * Called when the connection has closed, after all calls have ended. If the socket ended the
   * connection, `code` is its error code or "EOF".
   */
  readonly onClose?: (reason: string, code?: string) => void;
  /**
   * Called when the server sends GOAWAY or stream IDs run out. Open calls continue, and new calls
   * fail with UNAVAILABLE.
   */
  readonly onGoaway?: (code: number, debugText: string) => void;
}

export interface GrpcCallOptions {
  readonly timeoutMs?: number;
  /** Metadata for this call only, as alternating names and values. */
  readonly metadata?: HeaderList;
  /** Whether the responses are a large transfer. If so, the stream gets a larger receive window. */
  readonly isBulk?: boolean;
}

const NO_OPTIONS: GrpcCallOptions = {};
const CLIENT_LIMITS: GrpcLimits = {
  ...GRPC_LIMITS_DEFAULT,
  receiveMessageBytesMax: 0x7fff_ffff,
  bufferedBytesMax: 4 * 1024 * 1024 * 1024,
  socketBytesPause: Number.POSITIVE_INFINITY,
};

/** Clients that share one timer and one flush queue. */
export class ClientGroup {
  readonly clock: Clock;
  readonly flushQueue: FlushQueue;
  readonly counts: ByteCounts = { receivedBytes: 0, sentBytes: 0 };
  readonly #clients = new Set<GrpcClient>();
  readonly #timers: Timers;
  #ticker: Timer | undefined = undefined;

  constructor(options: { clock: Clock; timers: Timers; flushQueue?: FlushQueue }) {
    this.clock = options.clock;
    this.#timers = options.timers;
    this.flushQueue = options.flushQueue ?? new FlushQueue();
  }

  /** Creates a client on a newly opened connection, and installs its event handlers there. */
  open(connection: Connection, options: ClientOptions): GrpcClient {
    const client = new GrpcClient(this, connection, options, () => this.#remove(client));
    this.#clients.add(client);
    this.#ticker ??= this.#timers.every(TICK_MS, () => this.tick(this.clock.monotonicMs()));
    return client;
  }

  #remove(client: GrpcClient): void {
    this.#clients.delete(client);
    if (this.#clients.size > 0) return;
    this.#ticker?.cancel();
    this.#ticker = undefined;
  }

  tick(nowMs: number): void {
    for (const client of this.#clients) client.tick(nowMs);
  }

  close(): void {
    for (const client of this.#clients) client.close();
    this.flushQueue.flushNow();
  }
}

export class GrpcClient implements Http2Events<ClientCall>, ClientHost {
  readonly http2: Http2Connection<ClientCall>;
  readonly limits: GrpcLimits;
  readonly budget: BufferBudget;
  closeReason = "connection closed";
  readonly #group: ClientGroup;
  readonly #options: ClientOptions;
  readonly #driver: Driver;
  readonly #prepared = new Map<string, PreparedHeaders>();
  readonly #keepalive: Keepalive | undefined;
  readonly #silence = new Silence();
  /** Calls queued because the server's stream limit is reached. The oldest is at `#waitingHead`. */
  #waiting: ClientCall[] = [];
  #waitingHead = 0;
  #isReady = false;
  #deadlineNextMs = Number.POSITIVE_INFINITY;

  /** Use `ClientGroup.open` to create a client. */
  constructor(
    group: ClientGroup,
    connection: Connection,
    options: ClientOptions,
    onGone: () => void,
  ) {
    this.#group = group;
    this.#options = options;
    this.limits = { ...CLIENT_LIMITS, ...options.limits };
    this.budget = new BufferBudget(this.limits.bufferedBytesMax);
    if (options.keepalive !== undefined) {
      this.#keepalive = new Keepalive({ ...options.keepalive, minTimeMs: 0 });
    }
    this.http2 = new Http2Connection({ role: "client", limits: this.limits.http2, events: this });
    this.#driver = new Driver(this.http2, {
      connection,
      clock: group.clock,
      flushQueue: group.flushQueue,
      counts: group.counts,
      pauseBytes: this.limits.socketBytesPause,
      onGone: () => {
        onGone();
        options.onClose?.(this.closeReason, this.#driver.lossCode);
      },
    });
    this.http2.start(this.#driver.nowMs);
  }

  /** Whether the connection is closed or closing, so that no new calls can be made. */
  get isClosed(): boolean {
    return this.http2.isGoingAway;
  }

  /** Whether the response to a probe is overdue, which suggests that the server is unresponsive. */
  get isLate(): boolean {
    return this.#silence.isLate;
  }

  /**
   * Fails the calls that can be retried on another server (`isMovable`) with UNAVAILABLE. Used when
   * this server has stopped responding.
   */
  endMovableCalls(): void {
    for (const call of this.#calls()) {
      if (call.isMovable) call.refuse(Code.UNAVAILABLE, "the server has stopped responding");
    }
  }

  /**
   * Starts a unary call. `message` is copied before this method returns. `onDone` is called exactly
   * once. It is called synchronously if the connection is closed or too many calls are queued.
   */
  unary(
    path: string,
    message: Uint8Array,
    onDone: UnaryDone,
    options: GrpcCallOptions = NO_OPTIONS,
  ): ClientCall {
    const call = this.#call(path, options, onDone);
    if (this.http2.canOpenStream && this.#waiting.length === 0) call.startWith(message);
    else this.#wait(call, message);
    return call;
  }

  /** Starts a streaming call. Set the event handlers on the returned call. */
  stream(path: string, options: GrpcCallOptions = NO_OPTIONS): ClientCall {
    const call = this.#call(path, options, undefined);
    if (this.http2.canOpenStream && this.#waiting.length === 0) call.start();
    else this.#wait(call, undefined);
    return call;
  }

  #call(path: string, options: GrpcCallOptions, onDone: UnaryDone | undefined): ClientCall {
    let prepared = this.#prepared.get(path);
    if (prepared === undefined) {
      prepared = this.#prepare(path);
      this.#prepared.set(path, prepared);
    }
    const { timeoutMs, isBulk = false } = options;
    let extra = options.metadata;
    let deadlineMs = Number.POSITIVE_INFINITY;
    if (timeoutMs !== undefined) {
      deadlineMs = this.#driver.nowMs + timeoutMs;
      if (deadlineMs < this.#deadlineNextMs) this.#deadlineNextMs = deadlineMs;
      extra = ["grpc-timeout", formatTimeout(timeoutMs), ...(extra ?? [])];
    }
    return new ClientCall(this, prepared, { deadlineMs, extra, isBulk, ...(onDone && { onDone }) });
  }

  #prepare(path: string): PreparedHeaders {
    const { authority, scheme, userAgent, metadata } = this.#options;
    const list = [":method", "POST", ":scheme", scheme ?? "http", ":path", path];
    list.push(":authority", authority, "content-type", "application/grpc");
    list.push("user-agent", userAgent ?? "holdfast", "te", "trailers", ...(metadata ?? []));
    return new PreparedHeaders(list);
  }

  #wait(call: ClientCall, message: Uint8Array | undefined): void {
    call.wait(message);
    const isFull = this.#waiting.length - this.#waitingHead >= CLIENT_WAITING_CALLS_MAX;
    if (!this.isClosed && !isFull) {
      this.#waiting.push(call);
      return;
    }
    const refuse = (): void => {
      if (isFull) call.refuse(Code.RESOURCE_EXHAUSTED, "too many calls are waiting for a stream");
      else call.refuse(Code.UNAVAILABLE, this.closeReason);
    };
    // A streaming call's handlers are not set yet, so defer its failure to the next flush.
    if (message !== undefined) refuse();
    else this.#group.flushQueue.add({ flush: refuse });
  }

  callEnded(): void {
    if (this.#waiting.length > 0) this.#startWaiting();
  }

  #startWaiting(): void {
    while (this.#waitingHead < this.#waiting.length && this.http2.canOpenStream) {
      const call = this.#waiting[this.#waitingHead] as ClientCall;
      this.#waitingHead += 1;
      if (!call.isDone) call.start();
    }
    if (this.#waitingHead * 2 < this.#waiting.length) return;
    this.#waiting = this.#waiting.slice(this.#waitingHead);
    this.#waitingHead = 0;
  }

  #refuseWaiting(): void {
    const waiting = this.#waiting.slice(this.#waitingHead);
    this.#waiting = [];
    this.#waitingHead = 0;
    for (const call of waiting) call.refuse(Code.UNAVAILABLE, this.closeReason);
  }

  onHeaders(stream: Stream<ClientCall>, block: HeaderBlock, endStream: boolean): void {
    stream.context?.streamHeaders(block, endStream);
  }

  onData(stream: Stream<ClientCall>, chunk: Buffer, lo: number, hi: number, end: boolean): void {
    stream.context?.streamData(chunk, lo, hi, end);
  }

  onReset(stream: Stream<ClientCall>, code: number): void {
    stream.context?.streamReset(code);
  }

  onDrain(stream: Stream<ClientCall>): void {
    stream.context?.onDrain?.();
  }

  onPing(): void {}

  onPingAck(): void {}

  onGoaway(code: number, _lastStreamId: number, debugText: string): void {
    const detail = debugText || (code === ErrorCode.NO_ERROR ? "" : `HTTP/2 error code ${code}`);
    this.closeReason = `the server is closing the connection${detail && `: ${detail}`}`;
    this.#refuseWaiting();
    this.#options.onGoaway?.(code, debugText);
  }

  onSettings(): void {
    this.#startWaiting();
    if (this.#isReady) return;
    this.#isReady = true;
    this.#options.onReady?.();
  }

  onOutput(): void {
    this.#driver.requestFlush();
  }

  onClose(_code: number, reason: string): void {
    this.closeReason = reason;
    this.#refuseWaiting();
    this.#driver.requestFlush();
  }

  tick(nowMs: number): void {
    const { http2 } = this;
    http2.tick(nowMs);
    this.#driver.tick(nowMs);
    if (http2.isClosed) {
      this.#refuseWaiting();
      return;
    }
    if (nowMs >= this.#deadlineNextMs) this.#sweep(nowMs);
    this.#checkSilence(nowMs);
    const keepalive = this.#keepalive;
    const isNeeded = http2.streamCount > 0 || this.#options.keepalive?.permitWithoutStream === true;
    if (keepalive === undefined || !isNeeded) return;
    const next = keepalive.tick(nowMs, http2.receivedMs);
    if (next === "ping") http2.sendPing(0);
    if (next === "dead") {
      this.closeReason = "keepalive ping failed to receive ACK within timeout";
      this.#driver.destroy();
    }
  }

  #checkSilence(nowMs: number): void {
    const { http2 } = this;
    const { silence } = this.#options;
    const awaited = http2.streamCount > 0 ? silence?.awaited() : undefined;
    if (this.#silence.tick(nowMs, http2.receivedMs, awaited)) http2.sendEmptySettings();
    if (awaited !== undefined && this.#silence.isSilent) silence?.onSilent();
  }

  #calls(): ClientCall[] {
    const calls: ClientCall[] = this.#waiting.slice(this.#waitingHead);
    for (const { context } of this.http2.streams()) if (context !== undefined) calls.push(context);
    return calls;
  }

  #sweep(nowMs: number): void {
    // Reset the next deadline before expiring calls, because their callbacks may start new calls
    // that set it again.
    this.#deadlineNextMs = Number.POSITIVE_INFINITY;
    for (const call of this.#calls()) {
      if (call.deadlineMs <= nowMs) call.expire();
      else if (call.deadlineMs < this.#deadlineNextMs) this.#deadlineNextMs = call.deadlineMs;
    }
    this.#waiting = this.#waiting.slice(this.#waitingHead).filter((call) => !call.isDone);
    this.#waitingHead = 0;
  }

  /** Ends every call with UNAVAILABLE and closes the connection. */
  close(): void {
    this.closeReason = "the client is closing";
    this.http2.fail(0, this.closeReason);
  }
}
