/**
 * One stream of a connection. Only this module modifies its fields; the layer above reads them
 * and keeps its own state in `context`.
 */
import type { HeaderSource } from "./hpack-encoder.ts";

export class Stream<C> {
  readonly id: number;
  /** The layer above's object for this stream. */
  context: C | undefined = undefined;
  /** END_STREAM was sent. While it still waits behind queued data, only `endPending` is set. */
  localEnded = false;
  /** END_STREAM was received. */
  remoteEnded = false;
  /** Ended on both sides or reset; the connection has forgotten it. */
  isClosed = false;
  /** A final header block of the peer has come (a request, or a response that is not 1xx). */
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

  /** Data that waits for window, oldest first, from `queueHead` on; made when first needed. */
  queue: Buffer[] | undefined = undefined;
  queueHead = 0;
  /** Bytes of `queue[queueHead]` that were sent. */
  queueOffset = 0;
  queuedBytes = 0;
  /** Trailers to send after the queued data. If none, `endPending` puts END_STREAM on the data. */
  trailers: HeaderSource | undefined = undefined;
  endPending = false;
  /** Whether the stream is in the connection's send queue. */
  isWaiting = false;
  /** `sendData` returned false, so `onDrain` is owed. */
  wantsDrain = false;

  constructor(id: number, receiveWindow: number, openedMs: number) {
    this.id = id;
    this.receiveWindow = receiveWindow;
    this.receiveWindowMax = receiveWindow;
    this.openedMs = openedMs;
  }
}
