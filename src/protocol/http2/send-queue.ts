/**
 * Writes the DATA frames of one connection within the peer's flow-control windows. If a window is
 * exhausted or the socket is full, data waits in its stream's queue. The waiting streams are then
 * served round-robin.
 *
 * Invariant: `queuedBytes` is the sum of the streams' `queuedBytes`.
 */
import { Flag, FrameType, INITIAL_WINDOW_BYTES } from "./frame.ts";
import type { HeaderSource } from "./hpack-encoder.ts";
import {
  FRAME_BYTES_MAX,
  OUTPUT_BULK_BYTES,
  OUTPUT_DIRECT_BYTES,
  STREAM_QUEUE_LOW_BYTES,
  WINDOW_BYTES_MAX,
} from "./limits.ts";
import { type OutputBuffer, queueCopy, releaseQueued } from "./output.ts";
import type { Stream } from "./stream.ts";

export interface SendHandler<C> {
  /** Called before a DATA frame is written. */
  onData(length: number): void;
  /** Called when all of the stream's data has been written, so that its trailers can be sent. */
  onTrailers(stream: Stream<C>, trailers: HeaderSource): void;
  /** Called when a DATA frame with END_STREAM has been written. */
  onEnd(stream: Stream<C>): void;
  onDrain(stream: Stream<C>): void;
}

const FRAME_DATA = FrameType.DATA << 8;

export class SendQueue<C> {
  /** Total bytes queued on all streams, waiting for flow-control window or for the socket. */
  queuedBytes = 0;
  /**
   * The maximum frame size and initial window from the peer's SETTINGS. After raising
   * `initialWindow`, call `addWindow` for every stream.
   */
  frameBytesMax = FRAME_BYTES_MAX;
  initialWindow = INITIAL_WINDOW_BYTES;
  /**
   * Whether the socket is full. If so, data waits in the streams' queues instead of in the output.
   */
  isBlocked = false;

  readonly #output: OutputBuffer;
  readonly #queuedBytesMax: number;
  readonly #handler: SendHandler<C>;
  #connectionWindow = INITIAL_WINDOW_BYTES;
  /** Streams for which `hasCapacity` returned false, and which are owed an `onDrain`. */
  readonly #awaitingCapacity = new Set<Stream<C>>();
  /**
   * Round-robin queue of the streams that have data to send and an open send window. The next
   * stream is at `#waitingHead`.
   */
  #waiting: Stream<C>[] = [];
  #waitingHead = 0;
  #isPumping = false;
  #isClosed = false;

  constructor(output: OutputBuffer, queuedBytesMax: number, handler: SendHandler<C>) {
    this.#output = output;
    this.#queuedBytesMax = queuedBytesMax;
    this.#handler = handler;
  }

  get hasWaiting(): boolean {
    return this.#waiting.length > this.#waitingHead;
  }

  /** Enlarges the connection's send window, so that `pump` can send more. False if it overflows. */
  addConnectionWindow(bytes: number): boolean {
    this.#connectionWindow += bytes;
    return this.#connectionWindow <= WINDOW_BYTES_MAX;
  }

  /** Enlarges the stream's send window, so that `pump` can send more. False if it overflows. */
  addWindow(stream: Stream<C>, bytes: number): boolean {
    stream.sendWindowDelta += bytes;
    if (this.initialWindow + stream.sendWindowDelta > WINDOW_BYTES_MAX) return false;
    this.#schedule(stream);
    return true;
  }

  /** The largest DATA frame that the peer accepts on `stream` now. May be negative. */
  #allowedBytes(stream: Stream<C>): number {
    const streamWindow = this.initialWindow + stream.sendWindowDelta;
    return Math.min(streamWindow, this.#connectionWindow, this.frameBytesMax);
  }

  /** See `Http2Connection.reserveData`. */
  reserve(stream: Stream<C>, length: number, endStream: boolean): number {
    if (length > this.#allowedBytes(stream) || stream.queuedBytes > 0) return -1;
    if (this.isBlocked || this.#output.pendingBytes >= OUTPUT_DIRECT_BYTES) return -1;
    const at = this.#dataFrame(stream, length, endStream);
    if (endStream) this.#handler.onEnd(stream);
    return at;
  }

  /** Writes DATA frames while flow control and the output allow. Returns the bytes written. */
  sendNow(stream: Stream<C>, bytes: Buffer, endStream: boolean): number {
    if (stream.queuedBytes > 0) return 0;
    const output = this.#output;
    if (bytes.length === 0 && endStream) {
      output.frame(0, FRAME_DATA | Flag.END_STREAM, stream.id);
      this.#handler.onEnd(stream);
    }
    const outputMax = bytes.length > FRAME_BYTES_MAX ? OUTPUT_BULK_BYTES : OUTPUT_DIRECT_BYTES;
    let sent = 0;
    while (sent < bytes.length && !this.isBlocked && output.pendingBytes < outputMax) {
      const length = Math.min(bytes.length - sent, this.#allowedBytes(stream));
      if (length <= 0) break;
      const isLast = endStream && sent + length === bytes.length;
      const at = this.#dataFrame(stream, length, isLast);
      bytes.copy(output.buffer, at, sent, sent + length);
      sent += length;
      if (isLast) this.#handler.onEnd(stream);
    }
    return sent;
  }

  /** Queues `bytes` on the stream. Copies them if `isBorrowed`, and otherwise takes ownership. */
  enqueue(stream: Stream<C>, bytes: Buffer, isBorrowed: boolean): void {
    stream.queue ??= [];
    if (isBorrowed) queueCopy(stream.queue, bytes);
    else stream.queue.push(bytes);
    stream.queuedBytes += bytes.length;
    this.queuedBytes += bytes.length;
    this.#schedule(stream);
  }

  /** See `Http2Connection.hasCapacity`. */
  hasCapacity(stream: Stream<C>): boolean {
    if (this.queuedBytes * 2 < this.#queuedBytesMax) return true;
    this.#awaitingCapacity.add(stream);
    return false;
  }

  notifyCapacity(): void {
    if (this.#awaitingCapacity.size === 0 || this.queuedBytes * 4 > this.#queuedBytesMax) return;
    const streams = [...this.#awaitingCapacity];
    this.#awaitingCapacity.clear();
    for (const stream of streams) {
      // A stream whose own queue is full gets its `onDrain` later, when that queue drains.
      if (!stream.isClosed && !stream.wantsDrain) this.#handler.onDrain(stream);
    }
  }

  /** Drops what a closed stream has queued. */
  forget(stream: Stream<C>): void {
    if (this.#awaitingCapacity.size > 0) this.#awaitingCapacity.delete(stream);
    this.queuedBytes -= stream.queuedBytes;
    stream.queuedBytes = 0;
    stream.queue = undefined;
    stream.trailers = undefined;
  }

  close(): void {
    this.#isClosed = true;
    this.#waiting = [];
    this.#waitingHead = 0;
  }

  /** Sends one frame of each waiting stream in turn, while flow control and the socket allow. */
  pump(): void {
    if (this.#isPumping || this.#isClosed) return;
    this.#isPumping = true;
    while (
      this.hasWaiting &&
      this.#connectionWindow > 0 &&
      !this.isBlocked &&
      this.#output.pendingBytes < OUTPUT_BULK_BYTES
    ) {
      const stream = this.#waiting[this.#waitingHead] as Stream<C>;
      this.#waitingHead += 1;
      stream.isWaiting = false;
      this.#sendQueued(stream);
      this.#schedule(stream);
      if (stream.wantsDrain && stream.queuedBytes <= STREAM_QUEUE_LOW_BYTES && !stream.isClosed) {
        stream.wantsDrain = false;
        this.#handler.onDrain(stream);
      }
    }
    if (this.#waitingHead * 2 >= this.#waiting.length) {
      this.#waiting = this.#waiting.slice(this.#waitingHead);
      this.#waitingHead = 0;
    }
    this.#isPumping = false;
    this.notifyCapacity();
  }

  /** Adds the stream to the round-robin queue, if it has queued data and an open send window. */
  #schedule(stream: Stream<C>): void {
    if (stream.isWaiting || stream.queuedBytes === 0) return;
    if (this.initialWindow + stream.sendWindowDelta <= 0) return;
    stream.isWaiting = true;
    this.#waiting.push(stream);
  }

  /** Sends one DATA frame from the queue, then any trailers or END_STREAM if the queue is empty. */
  #sendQueued(stream: Stream<C>): void {
    const length = Math.min(stream.queuedBytes, this.#allowedBytes(stream));
    if (length <= 0) return;
    const { trailers } = stream;
    const isLast = length === stream.queuedBytes;
    const endStream = isLast && stream.endPending && trailers === undefined;
    this.#dequeue(stream, this.#dataFrame(stream, length, endStream), length);
    if (!isLast) return;
    stream.queue = undefined;
    stream.queueHead = 0;
    if (trailers !== undefined) this.#handler.onTrailers(stream, trailers);
    else if (endStream) this.#handler.onEnd(stream);
  }

  #dequeue(stream: Stream<C>, offset: number, length: number): void {
    const { buffer } = this.#output;
    const queue = stream.queue as Buffer[];
    let at = offset;
    const end = offset + length;
    while (at < end) {
      const chunk = queue[stream.queueHead] as Buffer;
      const hi = Math.min(chunk.length, stream.queueOffset + end - at);
      at += chunk.copy(buffer, at, stream.queueOffset, hi);
      stream.queueOffset = hi;
      if (hi === chunk.length) {
        releaseQueued(chunk);
        stream.queueOffset = 0;
        stream.queueHead += 1;
      }
    }
    if (stream.queueHead > 64 && stream.queueHead * 2 > queue.length) {
      stream.queue = queue.slice(stream.queueHead);
      stream.queueHead = 0;
    }
    stream.queuedBytes -= length;
    this.queuedBytes -= length;
  }

  /**
   * Writes a DATA frame's header and deducts `length` from the send windows. The caller must have
   * checked that it fits. Returns the output offset at which the caller writes the payload.
   */
  #dataFrame(stream: Stream<C>, length: number, endStream: boolean): number {
    this.#connectionWindow -= length;
    stream.sendWindowDelta -= length;
    this.#handler.onData(length);
    return this.#output.frame(length, FRAME_DATA | (endStream ? Flag.END_STREAM : 0), stream.id);
  }
}
