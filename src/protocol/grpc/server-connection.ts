/** The server side of one gRPC connection. It turns each incoming HTTP/2 stream into a call. */
import {
  ErrorCode,
  type HeaderBlock,
  Http2Connection,
  type Http2Events,
  PreparedHeaders,
  type Stream,
} from "#http2";
import type { Clock, Connection, HttpHandler, Logger, PeerInfo } from "#io";
import { Driver } from "./driver.ts";
import type { Exchange } from "./exchange.ts";
import { HttpExchange } from "./http-exchange.ts";
import { HeldStreams } from "./held-streams.ts";
import { Keepalive } from "./keepalive.ts";
import { AWAITED_REQUEST_BYTES, type GrpcLimits, IDLE_TICK_MS, RECONNECT_MS } from "./limits.ts";
import { BufferBudget, type Gunzip } from "./message-reader.ts";
import { type MethodRegistry, RequestHead } from "./request-head.ts";
import { Call, type CallHost, newResponseHeaders } from "./server-call.ts";
import type { CallEnded, GrpcServerOptions, ServerShared } from "./server-options.ts";
import { encodeStatusMessage } from "./status.ts";

export class GrpcServerConnection implements Http2Events<Exchange>, CallHost {
  readonly http2: Http2Connection<Exchange>;
  readonly peer: PeerInfo;
  readonly limits: GrpcLimits;
  readonly budget: BufferBudget;
  readonly heldStreams: HeldStreams;
  readonly responseHeaders = newResponseHeaders();
  readonly okTrailers = new PreparedHeaders(["grpc-status", "0"]);
  readonly clock: Clock;
  readonly timers: CallHost["timers"];
  readonly gunzip: Gunzip | undefined;
  readonly onCallEnded: CallEnded | undefined;
  readonly readyMs: number;
  readonly #handshakeDelay: ServerShared["handshakeDelay"];
  readonly #registry: MethodRegistry;
  readonly #onHttpRequest: HttpHandler | undefined;
  readonly #pageOrigins: GrpcServerOptions["pageOrigins"];
  readonly #logger: Logger;
  readonly #keepalive: Keepalive;
  readonly #driver: Driver;
  readonly #connection: Connection;
  /** No call on this connection has a deadline earlier than this time. */
  #deadlineNextMs = Number.POSITIVE_INFINITY;
  /**
   * While the connection is idle, `tick` skips its checks until this time, unless a call's deadline
   * is due. Any output resets the time to 0.
   */
  #idleUntilMs = 0;
  /**
   * How many bytes each stream had queued when `resetUnread` last ran, by stream ID. An unchanged
   * count is taken to mean that the client has stopped reading the stream.
   */
  #unread: Map<number, number> | undefined = undefined;

  /** Starts serving `connection`. `onGone` is called once, when the socket has closed. */
  constructor(
    connection: Connection,
    options: GrpcServerOptions,
    shared: ServerShared,
    onGone: (connection: GrpcServerConnection) => void,
  ) {
    this.#connection = connection;
    this.peer = connection.peer;
    this.limits = shared.limits;
    this.budget = new BufferBudget(shared.limits.bufferedBytesMax);
    this.clock = options.clock;
    this.timers = options.timers;
    this.gunzip = options.gunzip;
    this.onCallEnded = options.onCallEnded;
    this.#registry = shared.registry;
    this.#onHttpRequest = options.onHttpRequest;
    this.#pageOrigins = options.pageOrigins;
    this.#logger = options.logger;
    this.#keepalive = new Keepalive(shared.keepalive);
    this.http2 = new Http2Connection({ role: "server", limits: this.limits.http2, events: this });
    this.heldStreams = new HeldStreams(this.http2, this.budget);
    this.#driver = new Driver(this.http2, {
      connection,
      clock: options.clock,
      timers: options.timers,
      flushQueue: shared.flushQueue,
      counts: shared.stats,
      pauseBytes: this.limits.socketBytesPause,
      onGone: () => onGone(this),
    });
    const { nowMs } = this.#driver;
    this.#handshakeDelay = shared.handshakeDelay;
    const delayMs = nowMs < shared.handshakeDelay.untilMs ? shared.handshakeDelay.ms : 0;
    this.readyMs = nowMs + delayMs;
    if (delayMs > 0) options.timers.after(delayMs, this.#driver.holdOutput());
    this.http2.start(nowMs);
  }

  /**
   * Bytes of memory held by responses that the client has not read, and by partly received
   * requests. Computing it visits every stream.
   */
  get heldBytes(): number {
    const { queuedBytes, output } = this.http2;
    let bytes = queuedBytes + output.pendingBytes + this.#connection.bufferedBytes;
    for (const { context } of this.http2.streams()) {
      if (context?.awaitsRequest === true) bytes += AWAITED_REQUEST_BYTES;
    }
    return bytes + this.budget.bytes;
  }

  onHeaders(stream: Stream<Exchange>, block: HeaderBlock, endStream: boolean): void {
    if (stream.context !== undefined) {
      stream.context.streamEnd();
      return;
    }
    const head = this.#head(block);
    const { entry } = head;
    if (entry === undefined) {
      this.#withoutMethod(stream, block, head, endStream);
      return;
    }
    const call = new Call(this, stream, block, head, entry);
    stream.context = call;
    if (call.deadlineMs < this.#deadlineNextMs) this.#deadlineNextMs = call.deadlineMs;
    const { method } = entry;
    if (method.kind === "stream") method.handle(call);
    if (endStream) call.streamEnd();
  }

  #head(block: HeaderBlock): RequestHead {
    if (block.context instanceof RequestHead) return block.context;
    const head = new RequestHead(block, this.#registry);
    block.context = head;
    return head;
  }

  #withoutMethod(
    stream: Stream<Exchange>,
    block: HeaderBlock,
    head: RequestHead,
    endStream: boolean,
  ): void {
    const { refusal } = head;
    if (refusal !== undefined) {
      const status = ["grpc-status", String(refusal.code)];
      status.push("grpc-message", encodeStatusMessage(refusal.message));
      this.http2.sendHeaders(stream, [...this.responseHeaders.list, ...status], true);
      return;
    }
    if (this.#onHttpRequest === undefined) {
      this.http2.sendHeaders(stream, [":status", "415"], true);
      return;
    }
    const exchange = new HttpExchange(
      {
        http2: this.http2,
        peer: this.peer,
        handler: this.#onHttpRequest,
        pageOrigins: this.#pageOrigins,
        bodyBytesMax: this.limits.httpBodyBytesMax,
        budget: this.budget,
        logger: this.#logger,
      },
      stream,
      block,
    );
    stream.context = exchange;
    if (endStream) exchange.streamEnd();
  }

  onData(stream: Stream<Exchange>, chunk: Buffer, lo: number, hi: number, end: boolean): void {
    stream.context?.streamData(chunk, lo, hi, end);
  }

  onReset(stream: Stream<Exchange>): void {
    stream.context?.streamReset();
  }

  onDrain(stream: Stream<Exchange>): void {
    stream.context?.streamDrain();
  }

  onPing(): void {
    const { http2 } = this;
    const hasSent = http2.sentSincePing;
    http2.sentSincePing = false;
    if (this.#keepalive.allowsPing(http2.nowMs, http2.streamCount, hasSent)) return;
    http2.fail(ErrorCode.ENHANCE_YOUR_CALM, "too_many_pings");
  }

  onPingAck(): void {}

  onGoaway(): void {}

  onSettings(): void {}

  onOutput(): void {
    this.#idleUntilMs = 0;
    this.#driver.requestFlush();
  }

  onClose(code: number, reason: string): void {
    if (code !== ErrorCode.NO_ERROR && code !== ErrorCode.CANCEL) {
      this.#logger.warn("closed an HTTP/2 connection", {
        "remote-addr": this.peer.address,
        code,
        reason,
      });
    }
    this.#driver.requestFlush();
  }

  tick(nowMs: number): void {
    if (nowMs < this.#idleUntilMs && nowMs < this.#deadlineNextMs) return;
    const { http2 } = this;
    this.#idleUntilMs = Math.min(nowMs + IDLE_TICK_MS, this.#keepalive.dueMs(http2.receivedMs));
    http2.tick(nowMs);
    this.#driver.tick(nowMs);
    if (http2.isClosed) return;
    const { idleMsMax = Number.POSITIVE_INFINITY } = this.limits;
    const isIdle = http2.streamCount === 0 && nowMs - http2.receivedMs > idleMsMax;
    if (isIdle && !http2.isGoingAway) return this.drain();
    if (nowMs >= this.#deadlineNextMs) this.#sweep(nowMs);
    switch (this.#keepalive.tick(nowMs, http2.receivedMs)) {
      case "ping":
        http2.sendPing(0);
        break;
      case "dead":
        this.#logger.info("closed a connection after a keepalive timeout", {
          "remote-addr": this.peer.address,
        });
        this.#driver.destroy();
        break;
      case "nothing":
        break;
    }
  }

  #sweep(nowMs: number): void {
    let next = Number.POSITIVE_INFINITY;
    for (const stream of this.http2.streams()) {
      const exchange = stream.context;
      if (exchange === undefined) continue;
      if (exchange.deadlineMs <= nowMs) exchange.expire();
      else if (exchange.deadlineMs < next) next = exchange.deadlineMs;
    }
    this.#deadlineNextMs = next;
  }

  /**
   * If too much data is queued, resets the streams that the client has stopped reading. See
   * `GrpcServer.resetUnread`.
   */
  resetUnread(): void {
    const { http2 } = this;
    const isFull = (): boolean => http2.queuedBytes * 4 > this.limits.http2.queuedBytesMax;
    const before = this.#unread;
    this.#unread = undefined;
    if (!isFull()) return;
    const streams = [...http2.streams()].filter(({ queuedBytes }) => queuedBytes > 0);
    this.#unread = new Map(streams.map(({ id, queuedBytes }) => [id, queuedBytes]));
    for (const stream of streams.sort((a, b) => b.queuedBytes - a.queuedBytes)) {
      if (!isFull() || before?.get(stream.id) !== stream.queuedBytes) continue;
      http2.resetStream(stream, ErrorCode.ENHANCE_YOUR_CALM);
      stream.context?.streamReset();
    }
  }

  /** Sends GOAWAY. The connection closes when its calls are done. */
  drain(): void {
    this.http2.drain();
  }

  goAway(delayMs: number): void {
    if (this.http2.isGoingAway) return;
    this.#handshakeDelay.ms = delayMs;
    this.#handshakeDelay.untilMs = this.#driver.nowMs + RECONNECT_MS;
    this.drain();
  }

  refuseNewest(calls: { has(call: Call): boolean }): boolean {
    return this.http2.refuseNewest(({ context }) => context instanceof Call && calls.has(context));
  }

  /** Ends every call and the connection. */
  close(): void {
    this.http2.fail(ErrorCode.NO_ERROR, "");
  }

  destroy(): void {
    this.#driver.destroy();
  }
}
