/**
 * The gRPC interfaces that services use. They depend on no particular service, socket or clock.
 *
 * A unary call allocates no promise, timer or closure: a handler gets the call and the request
 * bytes and answers, now or later, with `respond` or `fail`. A `ServerCall` is valid until `isOver`
 * is set. Answering after that is allowed and does nothing.
 */
import type { Code } from "#errors";
import type { CallMeter, CallTrace, PeerInfo } from "#io";

/** The HTTP/2 connection on which a call arrived. */
export interface CallConnection {
  /** Monotonic time at which the server's side of the handshake was sent, or will be. */
  readonly readyMs: number;
  /**
   * Sends GOAWAY, and lets open calls continue. For the next RECONNECT_MS, the handshake of new
   * connections is delayed by `delayMs`, so that a reconnecting client prefers another server.
   */
  goAway(delayMs: number): void;
  /**
   * Refuses `calls` with another GOAWAY, which tells the client that they had no effect. Call it
   * after `goAway`. A GOAWAY refuses all streams above an ID, so a call is left open if any newer
   * call on the connection cannot be refused. Returns false if the client may still open streams;
   * try again later.
   */
  refuseNewest(calls: { has(call: ServerCall): boolean }): boolean;
}

export interface ServerCall {
  /** The method's full path, such as "/etcdserverpb.KV/Put". */
  readonly path: string;
  readonly peer: PeerInfo;
  /**
   * Identifies the client, so that requests can be scheduled fairly among clients. The handler sets
   * it; the code that creates the call may preset it.
   */
  identity: string;
  /** Monotonic time at which the call's headers arrived; undefined for an in-process call. */
  readonly startMs?: number;
  /** Monotonic time at which the client gives up, or Infinity if it set no deadline. */
  readonly deadlineMs: number;
  /**
   * Whether the call has ended: it completed, failed, was canceled, timed out or lost its
   * connection.
   */
  readonly isOver: boolean;
  /** Whether the client has disconnected. See `CallOrigin.hasLeft`. */
  readonly hasLeft?: (() => boolean) | undefined;
  /** Whether the server has begun to send the response. */
  readonly hasResponded: boolean;
  /** The call's HTTP/2 connection; undefined if the call did not arrive over HTTP/2. */
  readonly connection: CallConnection | undefined;
  /** The handler may store the request here, so that it can retry the call. */
  keptRequest: Buffer | undefined;
  /** If set, records the bytes that the call sends and how the call ends. */
  meter: CallMeter | undefined;
  /** Set only if the call is sampled for tracing. The trace is ended when the call ends. */
  trace?: CallTrace | undefined;
  /** Returns the first value of a request header, as ASCII text. `name` must be in lower case. */
  metadata(name: string): string | undefined;
  /** All fields of the request's header block, pseudo-header fields first. */
  metadataAll(): readonly { readonly name: string; readonly value: string }[];
  /** Sets a response header. Call before sending the first message. */
  addHeader(name: string, value: string): void;

  /**
   * Whether a message of this length may be sent. If not, this fails the call, and the message need
   * not be built.
   */
  canSend(lengthBytes: number): boolean;
  /**
   * Whether a large response may be sent now. False if too much data is queued on the connection;
   * `onDrain` follows.
   */
  hasCapacity(): boolean;
  /** Sends the single response of a unary or client-streaming call. `message` is copied. */
  respond(message: Uint8Array): void;
  /** Ends the call with a status other than OK, at any time. */
  fail(code: Code, message: string): void;
  /** Resets the stream with REFUSED_STREAM, which promises that the call has had no effect. */
  refuse?(): void;

  /**
   * Sends a copy of one message on a streaming call. Returns false if the queue is now full; wait
   * for `onDrain` before sending more.
   */
  send(message: Uint8Array): boolean;
  /**
   * Sends one message of known length in chunks, so that it is never in memory whole: call
   * `beginMessage(n)`, then `sendChunk` with lengths that sum to n. Also works for unary calls.
   * Queued bytes are copied, unless `isLent` is false: then the chunk must never be modified.
   */
  beginMessage(lengthBytes: number): boolean;
  sendChunk(chunk: Uint8Array, isLent?: boolean): boolean;
  /** Ends a streaming call with status OK, after all messages that were sent. */
  end(): void;
  /** Bytes accepted by `send` and not yet given to the connection (flow control holds them). */
  readonly queuedBytes: number;
}

/**
 * A call with event callbacks for streaming. All callbacks are optional. The method's handler must
 * set those that it needs before it returns.
 */
export interface ServerStream extends ServerCall {
  /**
   * Called for each request message; the handler owns the buffer. `pauseMessages` stops these
   * calls, and withholds flow-control window so that the client stops sending.
   */
  onMessage: ((message: Buffer) => void) | undefined;
  onHalfClose: (() => void) | undefined;
  onDrain: (() => void) | undefined;
  /**
   * Called once with the call's final status. `message` is empty unless the handler ended the call.
   */
  onStatus?: ((code: Code, message: string) => void) | undefined;
  /**
   * Runs `release` once when the call ends for any reason, or immediately if it has ended. Release
   * per-call resources here and nowhere else.
   */
  atEnd(release: () => void): void;
  pauseMessages(): void;
  resumeMessages(): void;
}

export type Method =
  /**
   * A method with a single request message. The handler owns `request`, and may set `call.onDrain`
   * to send a large response in chunks.
   */
  | {
      readonly kind: "unary" | "server_stream";
      readonly handle: (call: ServerStream, request: Buffer) => void;
    }
  /** Bidirectional streaming: the messages come by `onMessage`. */
  | { readonly kind: "stream"; readonly handle: (call: ServerStream) => void };

/** Method handlers by full path. */
export type MethodTable = ReadonlyMap<string, Method>;
