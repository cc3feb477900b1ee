/** The client side of one gRPC call, unary or streaming. */
import { assert } from "#base";
import { Code } from "#errors";
import {
  ErrorCode,
  type HeaderBlock,
  type HeaderList,
  type Http2Connection,
  type PreparedHeaders,
  type Stream,
} from "#http2";
import { Inbox } from "./inbox.ts";
import { type GrpcLimits, MESSAGE_PREFIX_BYTES } from "./limits.ts";
import { type BufferBudget, MessageReader } from "./message-reader.ts";
import { ResponseHead } from "./response-head.ts";
import { writePrefix } from "./server-call.ts";
import { codeOfReset } from "./status.ts";

/** Completion callback of a unary call. `response` is defined if and only if `code` is OK. */
export type UnaryDone = (
  code: Code,
  message: string,
  response: Buffer | undefined,
  call: ClientCall,
) => void;

/** The state that all calls of one connection share. */
export interface ClientHost {
  readonly http2: Http2Connection<ClientCall>;
  readonly limits: GrpcLimits;
  readonly budget: BufferBudget;
  readonly closeReason: string;
  /** Called when a call ends, so that a queued call can take its stream slot. */
  callEnded(): void;
}

/**
 * A gRPC call in progress. For a streaming call, set the event handlers right after
 * `GrpcClient.stream` returns; no event fires earlier. A unary call reports its end through its
 * `onDone` callback.
 */
export class ClientCall {
  /** Called when the response headers arrive. */
  onHeaders: (() => void) | undefined = undefined;
  /** Called for each response message. The handler owns the buffer. */
  onMessage: ((message: Buffer) => void) | undefined = undefined;
  /**
   * If set, is called instead of `onMessage` with the raw response bytes, including the gRPC
   * framing.
   */
  onData: ((chunk: Buffer) => void) | undefined = undefined;
  /** Called when sending may resume after `send` returned false. */
  onDrain: (() => void) | undefined = undefined;
  /** Called once with the call's status. No event follows. */
  onEnd: ((code: Code, message: string) => void) | undefined = undefined;
  /** The call's deadline, in monotonic milliseconds. */
  readonly deadlineMs: number;
  /** The response's headers and trailers. Each is undefined until it arrives. */
  headers: HeaderBlock | undefined = undefined;
  trailers: HeaderBlock | undefined = undefined;
  isDone = false;
  /**
   * True if the server has certainly not acted on the request, because the request was never sent
   * or the server refused it unread (RFC 9113 8.7).
   */
  isUnprocessed = false;
  /** Set this if the call can be retried on another server, so that `endMovableCalls` ends it. */
  isMovable = false;

  readonly #host: ClientHost;
  readonly #prepared: PreparedHeaders;
  readonly #extra: HeaderList | undefined;
  readonly #onDone: UnaryDone | undefined;
  readonly #isBulk: boolean;
  #stream: Stream<ClientCall> | undefined = undefined;
  #response: Buffer | undefined = undefined;
  #reader: MessageReader | undefined = undefined;
  #encoding = "";
  #isPaused = false;
  #inbox: Inbox | undefined = undefined;
  #heldEnd: { code: Code; message: string } | undefined = undefined;
  /** Framed messages sent before the stream could be opened. */
  #unsent: Buffer[] | undefined = undefined;
  #unsentEnd = false;

  constructor(
    host: ClientHost,
    prepared: PreparedHeaders,
    options: {
      deadlineMs: number;
      extra: HeaderList | undefined;
      isBulk: boolean;
      onDone?: UnaryDone;
    },
  ) {
    this.#host = host;
    this.#prepared = prepared;
    this.#extra = options.extra;
    this.#onDone = options.onDone;
    this.#isBulk = options.isBulk;
    this.deadlineMs = options.deadlineMs;
  }

  get queuedBytes(): number {
    return this.#stream?.queuedBytes ?? 0;
  }

  /** Opens the stream, and sends the messages that were queued while the call waited. */
  start(): void {
    this.#open();
    const unsent = this.#unsent;
    this.#unsent = undefined;
    if (unsent === undefined) return;
    const { http2 } = this.#host;
    const stream = this.#stream as Stream<ClientCall>;
    for (const [position, framed] of unsent.entries()) {
      http2.sendData(stream, framed, this.#unsentEnd && position === unsent.length - 1);
    }
    if (this.#unsentEnd && unsent.length === 0) http2.sendData(stream, Buffer.alloc(0), true);
  }

  #open(): Stream<ClientCall> {
    const stream = this.#host.http2.openStream(this.#prepared, this.#extra, false);
    stream.context = this;
    if (this.#isBulk) this.#host.http2.widenWindow(stream);
    this.#stream = stream;
    return stream;
  }

  /** Opens the stream and sends `message` as the call's only request. */
  startWith(message: Uint8Array): void {
    const stream = this.#open();
    const { http2 } = this.#host;
    const at = http2.reserveData(stream, MESSAGE_PREFIX_BYTES + message.length, true);
    if (at < 0) {
      http2.sendData(stream, frame(message), true);
      return;
    }
    const { buffer } = http2.output;
    writePrefix(buffer, at, message.length);
    buffer.set(message, at + MESSAGE_PREFIX_BYTES);
  }

  /** Marks the call as waiting for a stream, and buffers the request of a unary call. */
  wait(message: Uint8Array | undefined): void {
    this.#unsent = message === undefined ? [] : [frame(message)];
    this.#unsentEnd = message !== undefined;
  }

  /** Sends a copy of one message. If it returns false, wait for `onDrain`. */
  send(message: Uint8Array): boolean {
    if (this.isDone) return true;
    const framed = frame(message);
    if (this.#stream === undefined) {
      assert(this.#unsent !== undefined, "send on a call that was not started");
      this.#unsent.push(framed);
      return true;
    }
    this.#host.http2.sendData(this.#stream, framed, false);
    return !this.#stream.wantsDrain;
  }

  /** Tells the server that the client will send no more messages. */
  halfClose(): void {
    if (this.isDone) return;
    if (this.#stream === undefined) this.#unsentEnd = true;
    else this.#host.http2.sendData(this.#stream, Buffer.alloc(0), true);
  }

  cancel(): void {
    this.#abort(Code.CANCELLED, "context canceled");
  }

  /** Withholds flow-control window updates, so that the server stops sending on this call. */
  pauseMessages(): void {
    this.#isPaused = true;
    if (this.#stream !== undefined) this.#host.http2.pauseStream(this.#stream);
  }

  resumeMessages(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    const isDrained = this.#inbox?.drain(
      () => this.#isPaused,
      (message) => this.onMessage?.(message),
    );
    if (isDrained === false || this.isDone) return;
    if (this.#stream !== undefined) this.#host.http2.resumeStream(this.#stream);
    if (this.#heldEnd !== undefined) this.#end(this.#heldEnd.code, this.#heldEnd.message);
  }

  // ---- events of the connection ----

  streamHeaders(block: HeaderBlock, endStream: boolean): void {
    if (this.isDone) return;
    const isTrailers = this.headers !== undefined;
    if (!(block.context instanceof ResponseHead)) {
      block.context = new ResponseHead(block, isTrailers);
    }
    const head = block.context as ResponseHead;
    if (head.fault !== undefined) {
      this.#abort(head.fault.code, head.fault.message);
      return;
    }
    if (!isTrailers) {
      this.headers = block;
      this.#encoding = head.encoding;
      this.onHeaders?.();
    }
    if (!endStream || this.isDone) return;
    this.trailers = block;
    if (head.code === undefined) this.#end(Code.INTERNAL, NO_STATUS);
    else this.#end(head.code, head.message);
  }

  streamData(chunk: Buffer, lo: number, hi: number, endStream: boolean): void {
    if (this.isDone) return;
    if (hi > lo) this.#read(chunk, lo, hi);
    if (endStream) this.#end(Code.INTERNAL, NO_STATUS);
  }

  #read(chunk: Buffer, lo: number, hi: number): void {
    if (this.onData !== undefined) return this.onData(chunk.subarray(lo, hi));
    if (this.#reader === undefined && this.#readWhole(chunk, lo, hi)) return;
    const { limits, budget } = this.#host;
    this.#reader ??= new MessageReader(limits.receiveMessageBytesMax, budget, this.#encoding);
    const reader = this.#reader;
    reader.feed(chunk, lo, hi);
    for (let message = reader.read(); message !== undefined; message = reader.read()) {
      this.#receive(message);
      if (this.isDone) return;
    }
    if (reader.fault !== undefined) this.#abort(reader.fault.code, reader.fault.message);
  }

  /** Fast path for the usual response: one message in one DATA frame, within one socket read. */
  #readWhole(chunk: Buffer, lo: number, hi: number): boolean {
    const length = hi - lo - MESSAGE_PREFIX_BYTES;
    if (
      length < 0 ||
      length > this.#host.limits.receiveMessageBytesMax ||
      chunk[lo] !== 0 ||
      chunk.readUInt32BE(lo + 1) !== length
    ) {
      return false;
    }
    this.#receive(chunk.subarray(lo + MESSAGE_PREFIX_BYTES, hi));
    return true;
  }

  #receive(message: Buffer): void {
    if (this.#onDone !== undefined) {
      if (this.#response === undefined) this.#response = message;
      else this.#abort(Code.INTERNAL, "received more than one response to a unary call");
    } else if (this.#isPaused) {
      this.#inbox ??= new Inbox(this.#host.budget);
      if (!this.#inbox.keep(message)) {
        this.#abort(Code.RESOURCE_EXHAUSTED, "too many unprocessed messages on this connection");
      }
    } else {
      this.onMessage?.(message);
    }
  }

  streamReset(code: number): void {
    if (this.isDone) return;
    this.isUnprocessed = code === ErrorCode.REFUSED_STREAM;
    if (this.#host.http2.isClosed) this.#end(Code.UNAVAILABLE, this.#host.closeReason);
    else this.#end(codeOfReset(code), `stream terminated by RST_STREAM with error code ${code}`);
  }

  expire(): void {
    this.#abort(Code.DEADLINE_EXCEEDED, "context deadline exceeded");
  }

  /**
   * Ends the call locally with the given status, without waiting for the server. Resets the call's
   * HTTP/2 stream, if it has one.
   */
  #abort(code: Code, message: string): void {
    if (this.isDone) return;
    this.isUnprocessed = this.#stream === undefined;
    if (this.#stream !== undefined) this.#host.http2.resetStream(this.#stream, ErrorCode.CANCEL);
    this.#isPaused = false;
    this.#end(code, message);
  }

  /** Fails the call, and resets its stream if it has one. */
  refuse(code: Code, message: string): void {
    this.#abort(code, message);
  }

  #end(code: Code, message: string): void {
    if (this.isDone) return;
    if (this.#isPaused && this.#inbox?.isEmpty === false) {
      this.#heldEnd = { code, message };
      return;
    }
    this.isDone = true;
    if (this.#reader !== undefined) this.#reader.close();
    this.#inbox?.clear();
    const stream = this.#stream;
    if (stream !== undefined && !stream.isClosed && !stream.localEnded) {
      // The response is complete, so cancel the rest of the request.
      this.#host.http2.resetStream(stream, ErrorCode.CANCEL);
    }
    if (this.#onDone === undefined) this.onEnd?.(code, message);
    else this.#endUnary(this.#onDone, code, message);
    this.#host.callEnded();
  }

  #endUnary(onDone: UnaryDone, code: Code, message: string): void {
    if (code !== Code.OK) onDone(code, message, undefined, this);
    else if (this.#response !== undefined) onDone(code, message, this.#response, this);
    else onDone(Code.INTERNAL, "received no response message for a unary call", undefined, this);
  }
}

const NO_STATUS = "server closed the stream without sending trailers";

function frame(message: Uint8Array): Buffer {
  const framed = Buffer.allocUnsafe(MESSAGE_PREFIX_BYTES + message.length);
  writePrefix(framed, 0, message.length);
  framed.set(message, MESSAGE_PREFIX_BYTES);
  return framed;
}
