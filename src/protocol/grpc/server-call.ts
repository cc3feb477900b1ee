/**
 * One gRPC call on a server: message framing, status and cancellation over one HTTP/2 stream.
 *
 * Invariant: once `isOver` is set, nothing is sent and no event fires.
 */
import { assert, writeUint32 } from "#base";
import { Code } from "#errors";
import {
  ErrorCode,
  type HeaderBlock,
  type Http2Connection,
  PreparedHeaders,
  type Stream,
} from "#http2";
import type { CallMeter, CallTrace, Clock, PeerInfo, Timers } from "#io";
import type { Exchange } from "./exchange.ts";
import { Inbox } from "./inbox.ts";
import { type GrpcLimits, MESSAGE_PREFIX_BYTES, TURN_KEPT_MESSAGES } from "./limits.ts";
import type { HeldStreams } from "./held-streams.ts";
import { type BufferBudget, type Gunzip, MessageReader } from "./message-reader.ts";
import type { MethodEntry, RequestHead } from "./request-head.ts";
import type { CallEnded } from "./server-options.ts";
import { encodeStatusMessage } from "./status.ts";
import type { CallConnection, ServerStream } from "./types.ts";

/** The state that all calls of one connection share. */
export interface CallHost extends CallConnection {
  readonly http2: Http2Connection<Exchange>;
  readonly peer: PeerInfo;
  readonly limits: GrpcLimits;
  readonly budget: BufferBudget;
  readonly heldStreams: HeldStreams;
  /** The headers of every response: `:status 200` and `content-type application/grpc`. */
  readonly responseHeaders: PreparedHeaders;
  /** The trailers of a successful call: `grpc-status 0`. */
  readonly okTrailers: PreparedHeaders;
  readonly clock: Clock;
  readonly timers: Pick<Timers, "soon">;
  readonly gunzip: Gunzip | undefined;
  readonly onCallEnded: CallEnded | undefined;
}

const RESPONSE_FIELDS = [":status", "200", "content-type", "application/grpc"];

export function newResponseHeaders(): PreparedHeaders {
  return new PreparedHeaders(RESPONSE_FIELDS);
}

export class Call implements Exchange, ServerStream {
  readonly path: string;
  readonly startMs: number;
  readonly deadlineMs: number;
  identity = "";
  isOver = false;
  keptRequest: Buffer | undefined = undefined;
  meter: CallMeter | undefined = undefined;
  trace: CallTrace | undefined = undefined;
  onMessage: ((message: Buffer) => void) | undefined = undefined;
  onHalfClose: (() => void) | undefined = undefined;
  onDrain: (() => void) | undefined = undefined;
  onStatus: ServerStream["onStatus"] = undefined;

  readonly #host: CallHost;
  readonly #stream: Stream<Exchange>;
  readonly #block: HeaderBlock;
  readonly #entry: MethodEntry;
  readonly #encoding: string;
  #reader: MessageReader | undefined = undefined;
  /** The request of a unary call, which is held here until the client half-closes the stream. */
  #request: Buffer | undefined = undefined;
  /**
   * Whether a server-streaming call has received its request. The handler gets that request at
   * once, without waiting for the client to half-close.
   */
  #hasRequest = false;
  #inbox: Inbox | undefined = undefined;
  /** How many messages the inbox has delivered. */
  #keptMessages = 0;
  #isPaused = false;
  /** Whether the rest of the inbox waits for the next iteration of the event loop. */
  #isYielding = false;
  #isHalfCloseHeld = false;
  #hasHeaders = false;
  #releases: (() => void)[] | undefined = undefined;
  /** Bytes left to send of the message that `beginMessage` announced. */
  #messageBytesLeft = 0;
  #extraHeaders: string[] | undefined = undefined;

  constructor(
    host: CallHost,
    stream: Stream<Exchange>,
    block: HeaderBlock,
    head: RequestHead,
    entry: MethodEntry,
  ) {
    this.#host = host;
    this.#stream = stream;
    this.#block = block;
    this.#entry = entry;
    this.#encoding = head.encoding;
    this.startMs = host.http2.nowMs;
    this.path = head.path;
    this.deadlineMs = host.http2.nowMs + head.timeoutMs;
    entry.stats.started += 1;
  }

  get peer(): PeerInfo {
    return this.#host.peer;
  }

  get connection(): CallConnection {
    return this.#host;
  }

  get hasResponded(): boolean {
    return this.#hasHeaders;
  }

  get awaitsRequest(): boolean {
    return this.#entry.method.kind !== "stream" && !this.#hasRequest && !this.#stream.remoteEnded;
  }

  get queuedBytes(): number {
    return this.#stream.queuedBytes;
  }

  metadata(name: string): string | undefined {
    return this.#block.get(name);
  }

  metadataAll(): readonly { readonly name: string; readonly value: string }[] {
    return this.#block.fields;
  }

  // ---- the response ----

  addHeader(name: string, value: string): void {
    assert(!this.#hasHeaders, "addHeader after the headers were sent");
    this.#extraHeaders ??= [];
    const at = this.#extraHeaders.indexOf(name);
    if (at < 0) this.#extraHeaders.push(name, value);
    else this.#extraHeaders[at + 1] = value;
  }

  respond(message: Uint8Array): void {
    if (this.isOver) return;
    if (!this.#write(message)) return;
    this.#finish(Code.OK, "");
  }

  send(message: Uint8Array): boolean {
    if (this.isOver) return true;
    this.#write(message);
    return !this.#stream.wantsDrain;
  }

  /**
   * Sends a message: directly as one DATA frame if possible, or else through the stream's queue.
   * Returns false if the message is too large.
   */
  #write(message: Uint8Array): boolean {
    const length = message.length;
    if (!this.canSend(length)) return false;
    assert(this.#messageBytesLeft === 0, "the previous message must be complete");
    const { http2 } = this.#host;
    if (!this.#hasHeaders) this.#sendHeaders();
    const at = http2.reserveData(this.#stream, MESSAGE_PREFIX_BYTES + length, false);
    this.#entry.stats.messagesSent += 1;
    this.meter?.sent(length);
    if (at >= 0) {
      const { buffer } = http2.output;
      writePrefix(buffer, at, length);
      if (length > 0) buffer.set(message, at + MESSAGE_PREFIX_BYTES);
      return true;
    }
    const prefix = Buffer.allocUnsafe(MESSAGE_PREFIX_BYTES);
    writePrefix(prefix, 0, length);
    http2.sendData(this.#stream, prefix, false);
    if (length > 0) http2.sendData(this.#stream, asBuffer(message), false, true);
    return true;
  }

  hasCapacity(): boolean {
    return this.isOver || this.#host.http2.hasCapacity(this.#stream);
  }

  canSend(lengthBytes: number): boolean {
    const max = this.#host.limits.sendMessageBytesMax;
    if (lengthBytes <= max) return true;
    const text = `grpc: trying to send message larger than max (${lengthBytes} vs. ${max})`;
    this.fail(Code.RESOURCE_EXHAUSTED, text);
    return false;
  }

  beginMessage(lengthBytes: number): boolean {
    if (this.isOver) return true;
    if (!this.canSend(lengthBytes)) return true;
    assert(this.#messageBytesLeft === 0, "the previous message must be complete");
    if (!this.#hasHeaders) this.#sendHeaders();
    this.#entry.stats.messagesSent += 1;
    this.#messageBytesLeft = lengthBytes;
    const prefix = Buffer.allocUnsafe(MESSAGE_PREFIX_BYTES);
    writePrefix(prefix, 0, lengthBytes);
    const isOpen = this.#host.http2.sendData(this.#stream, prefix, false);
    if (lengthBytes === 0) this.#endUnary();
    return isOpen;
  }

  sendChunk(chunk: Uint8Array, isLent = true): boolean {
    if (this.isOver) return true;
    assert(
      chunk.length <= this.#messageBytesLeft,
      "chunks must not exceed the announced message length",
    );
    this.#messageBytesLeft -= chunk.length;
    this.meter?.sent(chunk.length);
    const isOpen =
      chunk.length === 0 || this.#host.http2.sendData(this.#stream, asBuffer(chunk), false, isLent);
    if (this.#messageBytesLeft === 0) this.#endUnary();
    return isOpen;
  }

  #endUnary(): void {
    if (this.#entry.method.kind === "unary") this.#finish(Code.OK, "");
  }

  end(): void {
    if (this.isOver) return;
    assert(this.#messageBytesLeft === 0, "a call must not end in the middle of a message");
    this.#finish(Code.OK, "");
  }

  fail(code: Code, message: string): void {
    if (this.isOver) return;
    if (this.#messageBytesLeft > 0) {
      // A message is only partly sent, so the client could not read a status. Reset the stream.
      this.#done(code, message);
      this.#host.http2.resetStream(this.#stream, ErrorCode.INTERNAL_ERROR);
      return;
    }
    this.#finish(code, message);
  }

  refuse(): void {
    if (this.isOver) return;
    assert(!this.#hasHeaders, "a call must not be refused after its response has begun");
    this.#done(Code.UNAVAILABLE);
    this.#host.http2.resetStream(this.#stream, ErrorCode.REFUSED_STREAM);
  }

  #sendHeaders(): void {
    this.#hasHeaders = true;
    const { http2, responseHeaders } = this.#host;
    const extra = this.#extraHeaders;
    const headers = extra === undefined ? responseHeaders : [...RESPONSE_FIELDS, ...extra];
    http2.sendHeaders(this.#stream, headers, false);
  }

  #finish(code: Code, message: string): void {
    this.#done(code, message);
    const { http2, okTrailers } = this.#host;
    if (code === Code.OK && this.#hasHeaders) {
      http2.sendHeaders(this.#stream, okTrailers, true);
      return;
    }
    const list = this.#hasHeaders ? [] : [...RESPONSE_FIELDS, ...(this.#extraHeaders ?? [])];
    list.push("grpc-status", String(code));
    if (message !== "") list.push("grpc-message", encodeStatusMessage(message));
    http2.sendHeaders(this.#stream, list, true);
  }

  #done(code: Code, message = ""): void {
    this.isOver = true;
    this.onStatus?.(code, message);
    this.#entry.stats.handled[code] = (this.#entry.stats.handled[code] as number) + 1;
    const nowMs = this.#host.clock.monotonicMs();
    this.meter?.ended(code, nowMs);
    this.trace?.ended(code);
    this.#host.onCallEnded?.(this, this.#entry.stats, code, nowMs - this.startMs);
    if (this.#reader !== undefined) {
      this.#reader.close();
      this.#host.heldStreams.done(this.#stream);
    }
    this.#reader = undefined;
    this.#takeRequest();
    this.#inbox?.clear();
    const releases = this.#releases;
    if (releases === undefined) return;
    this.#releases = undefined;
    for (const release of releases) release();
  }

  atEnd(release: () => void): void {
    if (this.isOver) return release();
    this.#releases ??= [];
    this.#releases.push(release);
  }

  // ---- the request ----

  streamData(chunk: Buffer, lo: number, hi: number, endStream: boolean): void {
    if (this.isOver) return;
    if (this.#reader === undefined && endStream && this.#isWholeUnary(chunk, lo, hi)) {
      this.#entry.stats.messagesReceived += 1;
      this.#dispatch(chunk.subarray(lo + MESSAGE_PREFIX_BYTES, hi));
      return;
    }
    if (hi > lo) this.#read(chunk, lo, hi);
    if (endStream && !this.isOver) this.streamEnd();
  }

  /** Fast path for the usual request: one message in one DATA frame, within one socket read. */
  #isWholeUnary(chunk: Buffer, lo: number, hi: number): boolean {
    const length = hi - lo - MESSAGE_PREFIX_BYTES;
    return (
      length >= 0 &&
      this.#entry.method.kind === "unary" &&
      this.#request === undefined &&
      length <= this.#host.limits.receiveMessageBytesMax &&
      chunk[lo] === 0 &&
      chunk[lo + 1] === length >>> 24 &&
      chunk[lo + 2] === ((length >>> 16) & 0xff) &&
      chunk[lo + 3] === ((length >>> 8) & 0xff) &&
      chunk[lo + 4] === (length & 0xff)
    );
  }

  #dispatch(request: Buffer): void {
    const { method } = this.#entry;
    if (method.kind !== "stream") method.handle(this, request);
  }

  #read(chunk: Buffer, lo: number, hi: number): void {
    const { limits, budget, gunzip } = this.#host;
    this.#reader ??= new MessageReader(
      limits.receiveMessageBytesMax,
      budget,
      this.#encoding,
      gunzip,
    );
    const reader = this.#reader;
    reader.feed(chunk, lo, hi);
    for (let message = reader.read(); message !== undefined; message = reader.read()) {
      this.#entry.stats.messagesReceived += 1;
      this.#receive(message);
      if (this.isOver) return;
    }
    if (reader.fault !== undefined) this.fail(reader.fault.code, reader.fault.message);
    // Throttle only unary calls: streaming calls have small messages and pause themselves.
    else if (this.#entry.method.kind === "unary") this.#paceUnary(reader);
  }

  #paceUnary(reader: MessageReader): void {
    const { heldStreams } = this.#host;
    if (reader.isInside) heldStreams.partCame(this.#stream);
    else heldStreams.done(this.#stream);
  }

  #receive(message: Buffer): void {
    const { kind } = this.#entry.method;
    if (this.#request !== undefined || this.#hasRequest) {
      this.fail(Code.INTERNAL, TOO_MANY_REQUESTS);
    } else if (kind === "unary") {
      if (this.#host.budget.take(message.length)) this.#request = message;
      else this.fail(Code.RESOURCE_EXHAUSTED, OVER_BUDGET);
    } else if (kind === "server_stream") {
      this.#hasRequest = true;
      this.#dispatch(message);
    } else if (this.#holdsMessages) {
      this.#inbox ??= new Inbox(this.#host.budget);
      if (!this.#inbox.keep(message)) this.fail(Code.RESOURCE_EXHAUSTED, OVER_BUDGET);
    } else {
      this.onMessage?.(message);
    }
  }

  /** Removes the held request of a unary call, and returns its memory to the budget. */
  #takeRequest(): Buffer | undefined {
    const request = this.#request;
    this.#request = undefined;
    if (request !== undefined) this.#host.budget.give(request.length);
    return request;
  }

  streamEnd(): void {
    if (this.isOver) return;
    if (this.#reader?.isInside === true) {
      this.fail(Code.INTERNAL, "unexpected EOF");
    } else if (this.#entry.method.kind === "unary") {
      const request = this.#takeRequest();
      if (request === undefined) this.fail(Code.INTERNAL, NO_REQUEST);
      else this.#dispatch(request);
    } else if (this.#entry.method.kind === "server_stream") {
      if (!this.#hasRequest) this.fail(Code.INTERNAL, NO_REQUEST);
    } else if (this.#holdsMessages) {
      this.#isHalfCloseHeld = true;
    } else {
      this.onHalfClose?.();
    }
  }

  pauseMessages(): void {
    this.#isPaused = true;
    this.#host.http2.pauseStream(this.#stream);
  }

  resumeMessages(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#drainInbox();
  }

  get #holdsMessages(): boolean {
    return this.#isPaused || this.#isYielding;
  }

  #drainInbox(): void {
    const isDrained = this.#inbox?.drain(
      () => this.#holdsMessages,
      (message) => {
        if (++this.#keptMessages % TURN_KEPT_MESSAGES === 0) this.#yield();
        this.onMessage?.(message);
      },
    );
    if (isDrained === false || this.isOver) return;
    this.#host.http2.resumeStream(this.#stream);
    if (!this.#isHalfCloseHeld) return;
    this.#isHalfCloseHeld = false;
    this.onHalfClose?.();
  }

  #yield(): void {
    this.#isYielding = true;
    this.#host.timers.soon(() => {
      this.#isYielding = false;
      this.#drainInbox();
    });
  }

  streamReset(): void {
    if (!this.isOver) this.#done(Code.CANCELLED);
  }

  streamDrain(): void {
    if (!this.isOver) this.onDrain?.();
  }

  expire(): void {
    if (this.isOver) return;
    if (this.#stream.queuedBytes > 0 || this.#messageBytesLeft > 0) {
      // A status would be stuck behind data that the client has not read, so reset the stream.
      this.#done(Code.DEADLINE_EXCEEDED);
      this.#host.http2.resetStream(this.#stream, ErrorCode.CANCEL);
    } else {
      this.fail(Code.DEADLINE_EXCEEDED, "context deadline exceeded");
    }
  }
}

const OVER_BUDGET = "grpc: too many unprocessed messages on this connection";
// grpc-go's error messages.
const NO_REQUEST =
  "cardinality violation: received no request message from non-client-streaming RPC";
const TOO_MANY_REQUESTS =
  "cardinality violation: received multiple request messages for non-client-streaming RPC";

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

export function writePrefix(into: Uint8Array, at: number, length: number): void {
  into[at] = 0;
  writeUint32(into, at + 1, length);
}
