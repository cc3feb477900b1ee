/**
 * A call to a method's handler from inside the process, with the metadata and peer of a client.
 * The handler cannot tell it from a call over HTTP/2, so the same checks apply to both.
 */
import { Code } from "#errors";
import type { CallMeter, CallTrace, PeerInfo } from "#io";
import type { MethodStats } from "./method-stats.ts";
import type { CallConnection, Method, ServerStream } from "./types.ts";

/** Describes the client on whose behalf an in-process call is made. */
export interface CallOrigin {
  readonly peer: PeerInfo;
  readonly connection?: CallConnection | undefined;
  /** The request's gRPC metadata, with lower-case names. */
  readonly metadata: readonly { readonly name: string; readonly value: string }[];
  /** The call's deadline. The handler can read it, but the caller must enforce it. */
  readonly deadlineMs: number;
  /**
   * Whether the client has disconnected, for transports that do not cancel the call in that case. A
   * write whose client has disconnected is dropped.
   */
  readonly hasLeft?: (() => boolean) | undefined;
}

/**
 * Receives the response of a local call. Its methods are called synchronously as the handler sends.
 */
export interface LocalReceiver {
  /** Called for each response header that the handler adds. etcd's services add none. */
  onHeader?(name: string, value: string): void;
  /**
   * Whether a large response may begin. After returning false, the receiver must call the call's
   * `drained` once it has capacity again.
   */
  hasCapacity?(): boolean;
  /** A message starts. At least one chunk follows, and their lengths sum to `lengthBytes`. */
  onMessageStart(lengthBytes: number): void;
  /**
   * Receives part of a message. `chunk` is valid only during this callback. Return false to make
   * the handler wait until `drained` is called.
   */
  onChunk(chunk: Buffer): boolean;
  /** Called once with the call's final status. An error may interrupt a partly sent message. */
  onStatus(code: Code, message: string): void;
}

const EMPTY = Buffer.alloc(0);

export class LocalCall implements ServerStream {
  readonly path: string;
  readonly peer: PeerInfo;
  readonly deadlineMs: number;
  readonly hasLeft: CallOrigin["hasLeft"];
  readonly queuedBytes = 0;
  readonly connection: CallConnection | undefined;
  identity = "";
  isOver = false;
  hasResponded = false;
  keptRequest: Buffer | undefined = undefined;
  meter: CallMeter | undefined = undefined;
  trace: CallTrace | undefined = undefined;
  /**
   * Whether the handler has paused the delivery of request messages. `onResume` is called when the
   * handler resumes it.
   */
  isPaused = false;
  onPause: (() => void) | undefined = undefined;
  onResume: (() => void) | undefined = undefined;
  onMessage: ((message: Buffer) => void) | undefined = undefined;
  onHalfClose: (() => void) | undefined = undefined;
  onDrain: (() => void) | undefined = undefined;
  onStatus: ServerStream["onStatus"] = undefined;

  readonly #method: Method;
  readonly #metadata: CallOrigin["metadata"];
  readonly #receiver: LocalReceiver;
  readonly #stats: MethodStats | undefined;
  #releases: (() => void)[] = [];
  #messageBytesLeft = 0;
  #isFull = false;

  constructor(
    target: { readonly path: string; readonly method: Method; readonly stats?: MethodStats },
    caller: CallOrigin,
    receiver: LocalReceiver,
  ) {
    this.path = target.path;
    this.peer = caller.peer;
    this.deadlineMs = caller.deadlineMs;
    this.hasLeft = caller.hasLeft;
    this.connection = caller.connection;
    this.#method = target.method;
    this.#stats = target.stats;
    this.#metadata = caller.metadata;
    this.#receiver = receiver;
  }

  // ---- the caller's side ----

  /** Opens the call. A bidirectional handler runs now; other handlers run on the first request. */
  start(): void {
    if (this.#stats !== undefined) this.#stats.started += 1;
    if (this.#method.kind === "stream") this.#method.handle(this);
  }

  /** Delivers one request and transfers ownership of it. Do not call while `isPaused`. */
  request(message: Buffer): void {
    if (this.isOver) return;
    if (this.#stats !== undefined) this.#stats.messagesReceived += 1;
    if (this.#method.kind === "stream") this.onMessage?.(message);
    else this.#method.handle(this, message);
  }

  halfClose(): void {
    if (!this.isOver) this.onHalfClose?.();
  }

  /** Tells the handler that the receiver can accept response data again. */
  drained(): void {
    if (!this.#isFull || this.isOver) return;
    this.#isFull = false;
    this.onDrain?.();
  }

  cancel(): void {
    this.fail(Code.CANCELLED, "context canceled");
  }

  // ---- the handler's side ----

  metadata(name: string): string | undefined {
    for (const field of this.#metadata) if (field.name === name) return field.value;
    return undefined;
  }

  metadataAll(): CallOrigin["metadata"] {
    return this.#metadata;
  }

  addHeader(name: string, value: string): void {
    this.#receiver.onHeader?.(name, value);
  }

  canSend(): boolean {
    return !this.isOver;
  }

  hasCapacity(): boolean {
    if (this.#receiver.hasCapacity?.() === false) this.#isFull = true;
    return this.isOver || !this.#isFull;
  }

  respond(message: Uint8Array): void {
    this.send(message);
    this.end();
  }

  send(message: Uint8Array): boolean {
    this.beginMessage(message.length);
    return message.length === 0 ? this.hasCapacity() : this.sendChunk(message);
  }

  beginMessage(lengthBytes: number): boolean {
    if (this.isOver) return true;
    if (this.#stats !== undefined) this.#stats.messagesSent += 1;
    this.hasResponded = true;
    this.#messageBytesLeft = lengthBytes;
    this.#receiver.onMessageStart(lengthBytes);
    if (lengthBytes === 0) this.#deliver(EMPTY);
    return this.hasCapacity();
  }

  sendChunk(chunk: Uint8Array): boolean {
    if (!this.isOver && chunk.length > 0) {
      this.#deliver(Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length));
    }
    return this.hasCapacity();
  }

  #deliver(chunk: Buffer): void {
    this.#messageBytesLeft -= chunk.length;
    this.meter?.sent(chunk.length);
    if (!this.#receiver.onChunk(chunk)) this.#isFull = true;
    if (this.#messageBytesLeft === 0 && this.#method.kind === "unary") this.end();
  }

  end(): void {
    this.fail(Code.OK, "");
  }

  fail(code: Code, message: string): void {
    if (this.isOver) return;
    this.isOver = true;
    this.onStatus?.(code, message);
    const handled = this.#stats?.handled;
    if (handled !== undefined) handled[code] = (handled[code] as number) + 1;
    this.meter?.ended(code);
    this.trace?.ended(code);
    const releases = this.#releases;
    this.#releases = [];
    for (const release of releases) release();
    this.#receiver.onStatus(code, message);
  }

  atEnd(release: () => void): void {
    if (this.isOver) release();
    else this.#releases.push(release);
  }

  pauseMessages(): void {
    this.isPaused = true;
    this.onPause?.();
  }

  resumeMessages(): void {
    if (!this.isPaused) return;
    this.isPaused = false;
    this.onResume?.();
  }
}

/**
 * A receiver that assembles whole messages. `onMessage` owns its buffer; it returns false to make
 * the handler wait.
 */
export function wholeMessages(
  onMessage: (message: Buffer) => boolean,
  onStatus: LocalReceiver["onStatus"],
): LocalReceiver {
  let message = EMPTY;
  let filled = 0;
  return {
    onMessageStart: (lengthBytes) => {
      message = Buffer.allocUnsafe(lengthBytes);
      filled = 0;
    },
    onChunk: (chunk) => {
      filled += chunk.copy(message, filled);
      return filled < message.length || onMessage(message);
    },
    onStatus,
  };
}
