/**
 * One stream of a connection. Only this module modifies its fields; the layer above reads them
 * and keeps its own state in `context`.
 */
import type { HeaderSource } from "./hpack-encoder.ts";

export class Stream<C> {
  readonly id: number;
  /** The state that the layer above HTTP/2 keeps for this stream, such as a gRPC call. */
  context: C | undefined = undefined;
  /**
   * Whether END_STREAM was sent. While END_STREAM waits behind queued data, only `endPending` is
   * set.
   */
  localEnded = false;
  /** Whether END_STREAM was received. */
  remoteEnded = false;
  /** Whether the stream was reset or ended by both sides, and so removed from its connection. */
  isClosed = false;
  /** Whether the peer's request headers, or its response headers other than 1xx, have arrived. */
  headersReceived = false;
  headersSent = false;
  /** While true, the peer gets no flow-control window updates for this stream. */
  isPaused = false;
  /** The send window minus the peer's SETTINGS_INITIAL_WINDOW_SIZE. */
  sendWindowDelta = 0;
  /** The receive window: how many bytes the peer may still send. */
  receiveWindow: number;
  /** The size to which window updates restore `receiveWindow`. */
  receiveWindowMax: number;
  /** Body bytes announced and not yet received; -1 when no content-length was given. */
  contentLengthLeft = -1;
  /** When the stream was opened, on the connection's clock. */
  readonly openedMs: number;

  /**
   * Data waiting for flow-control window. The oldest unsent buffer is at `queueHead`. The array is
   * allocated when first needed.
   */
  queue: Buffer[] | undefined = undefined;
  queueHead = 0;
  /** Bytes of `queue[queueHead]` that were sent. */
  queueOffset = 0;
  queuedBytes = 0;
  /**
   * Trailers to send after the queued data. If there are none and `endPending` is set, the last
   * DATA frame carries END_STREAM.
   */
  trailers: HeaderSource | undefined = undefined;
  endPending = false;
  /** Whether the stream is in the connection's send queue. */
  isWaiting = false;
  /** Whether `sendData` returned false, so that `onDrain` must be called when the queue shrinks. */
  wantsDrain = false;

  constructor(id: number, receiveWindow: number, openedMs: number) {
    this.id = id;
    this.receiveWindow = receiveWindow;
    this.receiveWindowMax = receiveWindow;
    this.openedMs = openedMs;
  }
}
