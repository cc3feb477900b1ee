/**
 * Parses incoming bytes into HTTP/2 frames. It reassembles frames that arrive in parts, and header
 * blocks that span several frames. It throws ConnectionError if a frame is malformed or out of
 * order. Checks that depend on a stream's state are left to the connection.
 *
 * A frame that lies within one chunk is not copied, and neither is the payload of any DATA frame.
 */
import {
  ConnectionError,
  ErrorCode,
  protocolError,
  selfDependency,
  sizeError,
} from "./error-code.ts";
import { Flag, FRAME_HEADER_BYTES, FrameType, PREFACE, readUint31 } from "./frame.ts";
import { FRAME_BYTES_MAX, type Http2Limits } from "./limits.ts";

/**
 * Receives the parsed frames. `S` is the handler's object for a stream. Bytes passed to `onData`
 * may be kept; bytes passed to other callbacks are valid only during the callback.
 */
export interface FrameHandler<S> {
  /** A DATA frame of `length` bytes (with padding) begins. Return undefined to discard it. */
  onDataBegin(id: number, length: number): S | undefined;
  /** Receives the payload of a DATA frame, or the part of the payload that has arrived. */
  onData(stream: S, chunk: Buffer, lo: number, hi: number, endStream: boolean): void;
  onDataEnd(): void;
  onHeaderBlock(id: number, bytes: Buffer, lo: number, hi: number, endStream: boolean): void;
  /** Receives a frame that is neither DATA nor part of a header block. */
  onFrame(type: number, flags: number, id: number, bytes: Buffer, lo: number, length: number): void;
}

export class FrameReader<S> {
  /** Whether the peer's first frame, which must be SETTINGS, has arrived. */
  hasSettings = false;

  readonly #limits: Http2Limits;
  readonly #handler: FrameHandler<S>;
  #isClosed = false;
  #prefaceLeft: number;
  /** Buffers a partly received frame header, or a partly received frame other than DATA. */
  #held = Buffer.alloc(0);
  #heldLength = 0;
  /** The incomplete header block: its stream (0 if none), HEADERS flags and fragments so far. */
  #blockStreamId = 0;
  #blockFlags = 0;
  #blockParts: Buffer[] = [];
  #blockBytes = 0;
  /**
   * State of a partly received DATA frame. `#dataLeft` is the bytes still to come, including
   * padding. `#dataPadding` is the padding's length, or -1 if not yet known.
   */
  #dataLeft = 0;
  #dataPadding = 0;
  #dataStream: S | undefined = undefined;
  #dataEndStream = false;

  constructor(expectsPreface: boolean, limits: Http2Limits, handler: FrameHandler<S>) {
    this.#prefaceLeft = expectsPreface ? PREFACE.length : 0;
    this.#limits = limits;
    this.#handler = handler;
  }

  /** Ignores all further input, also the rest of the chunk that is being read. */
  close(): void {
    this.#isClosed = true;
    this.#held = Buffer.alloc(0);
    this.#blockParts = [];
  }

  read(chunk: Buffer): void {
    const end = chunk.length;
    let at = this.#prefaceLeft > 0 ? this.#readPreface(chunk) : 0;
    while (at < end && !this.#isClosed) {
      if (this.#dataLeft > 0) {
        at = this.#continueData(chunk, at);
      } else if (this.#heldLength > 0 || end - at < FRAME_HEADER_BYTES) {
        at = this.#continueHeld(chunk, at);
      } else {
        const length = frameLength(chunk, at);
        const next = at + FRAME_HEADER_BYTES + length;
        if (next <= end) this.#readFrame(chunk, at, length);
        at = next <= end ? next : this.#continueHeld(chunk, at);
      }
    }
  }

  #readPreface(chunk: Buffer): number {
    const length = Math.min(this.#prefaceLeft, chunk.length);
    const lo = PREFACE.length - this.#prefaceLeft;
    if (chunk.compare(PREFACE, lo, lo + length, 0, length) !== 0) {
      throw protocolError("not an HTTP/2 client preface");
    }
    this.#prefaceLeft -= length;
    return length;
  }

  /** Buffers a frame that arrives in parts, and handles it once it is complete. */
  #continueHeld(chunk: Buffer, start: number): number {
    let at = this.#holdUpTo(FRAME_HEADER_BYTES, chunk, start);
    if (this.#heldLength < FRAME_HEADER_BYTES) return at;
    const length = frameLength(this.#held, 0);
    if (this.#held[3] === FrameType.DATA && length > 0) {
      this.#heldLength = 0;
      this.#beginData(this.#held, length);
      return at;
    }
    at = this.#holdUpTo(FRAME_HEADER_BYTES + length, chunk, at);
    if (this.#heldLength < FRAME_HEADER_BYTES + length) return at;
    this.#heldLength = 0;
    this.#readFrame(this.#held, 0, length);
    return at;
  }

  /** Buffers bytes of `chunk` until `wantedBytes` are held. Returns the next offset to read. */
  #holdUpTo(wantedBytes: number, chunk: Buffer, at: number): number {
    if (this.#heldLength >= wantedBytes) return at;
    if (this.#held.length < wantedBytes) {
      const larger = Buffer.allocUnsafeSlow(Math.max(wantedBytes, 64));
      this.#held.copy(larger, 0, 0, this.#heldLength);
      this.#held = larger;
    }
    const next = Math.min(chunk.length, at + wantedBytes - this.#heldLength);
    this.#heldLength += chunk.copy(this.#held, this.#heldLength, at, next);
    return next;
  }

  /** Handles one complete frame, whose header starts at `at`. */
  #readFrame(bytes: Buffer, at: number, length: number): void {
    const type = bytes[at + 3] as number;
    const flags = bytes[at + 4] as number;
    const id = readUint31(bytes, at + 5);
    const lo = at + FRAME_HEADER_BYTES;
    this.#checkOrder(type, flags);
    if (type === FrameType.DATA) this.#readData(bytes, lo, length, flags, id);
    else if (type === FrameType.HEADERS) this.#readHeaders(bytes, lo, lo + length, flags, id);
    else if (type === FrameType.CONTINUATION) this.#continueBlock(bytes, lo, length, flags, id);
    else this.#handler.onFrame(type, flags, id, bytes, lo, length);
  }

  #checkOrder(type: number, flags: number): void {
    if (!this.hasSettings) {
      this.hasSettings = type === FrameType.SETTINGS && (flags & Flag.ACK) === 0;
      if (!this.hasSettings) throw protocolError("the first frame is not SETTINGS");
    }
    if (this.#blockStreamId !== 0 && type !== FrameType.CONTINUATION) {
      throw protocolError("a frame inside a header block");
    }
  }

  #readData(chunk: Buffer, lo: number, length: number, flags: number, id: number): void {
    const stream = this.#handler.onDataBegin(id, length);
    if (stream !== undefined) {
      let start = lo;
      let end = lo + length;
      if ((flags & Flag.PADDED) !== 0) {
        if (length > 0) end -= chunk[lo] as number;
        start += 1;
        if (start > end) throw protocolError("padding longer than its frame");
      }
      this.#handler.onData(stream, chunk, start, end, (flags & Flag.END_STREAM) !== 0);
    }
    this.#handler.onDataEnd();
  }

  /** Starts an incomplete DATA frame, whose payload is delivered as it arrives. */
  #beginData(header: Buffer, length: number): void {
    const flags = header[4] as number;
    this.#checkOrder(FrameType.DATA, flags);
    this.#dataStream = this.#handler.onDataBegin(readUint31(header, 5), length);
    this.#dataLeft = length;
    this.#dataPadding = (flags & Flag.PADDED) !== 0 ? -1 : 0;
    this.#dataEndStream = (flags & Flag.END_STREAM) !== 0;
  }

  #continueData(chunk: Buffer, start: number): number {
    let lo = start;
    if (this.#dataPadding < 0) {
      this.#dataPadding = chunk[lo] as number;
      this.#dataLeft -= 1;
      lo += 1;
      if (this.#dataPadding > this.#dataLeft) throw protocolError("padding longer than its frame");
    }
    const next = Math.min(chunk.length, lo + this.#dataLeft);
    const hi = Math.min(next, lo + this.#dataLeft - this.#dataPadding);
    this.#dataLeft -= next - lo;
    const endStream = this.#dataLeft === 0 && this.#dataEndStream;
    if (this.#dataStream !== undefined && (hi > lo || endStream)) {
      this.#handler.onData(this.#dataStream, chunk, lo, Math.max(lo, hi), endStream);
    }
    if (this.#dataLeft === 0) {
      this.#dataStream = undefined;
      this.#handler.onDataEnd();
    }
    return next;
  }

  #readHeaders(bytes: Buffer, start: number, end: number, flags: number, id: number): void {
    let lo = start;
    let hi = end;
    if ((flags & (Flag.PADDED | Flag.PRIORITY)) !== 0) {
      if ((flags & Flag.PADDED) !== 0) {
        if (lo >= hi) throw sizeError("HEADERS too short");
        hi -= bytes[lo] as number;
        lo += 1;
      }
      if ((flags & Flag.PRIORITY) !== 0) lo += 5;
      if (lo > end) throw sizeError("HEADERS too short");
      if (lo > hi) throw protocolError("padding longer than its frame");
      if ((flags & Flag.PRIORITY) !== 0 && id !== 0 && readUint31(bytes, lo - 5) === id) {
        throw selfDependency();
      }
    }
    if (id === 0) throw protocolError("HEADERS on stream 0");
    if ((flags & Flag.END_HEADERS) !== 0) {
      return this.#handler.onHeaderBlock(id, bytes, lo, hi, (flags & Flag.END_STREAM) !== 0);
    }
    this.#blockStreamId = id;
    this.#blockFlags = flags;
    this.#blockBytes = hi - lo;
    this.#blockParts.push(Buffer.from(bytes.subarray(lo, hi)));
  }

  #continueBlock(bytes: Buffer, lo: number, length: number, flags: number, id: number): void {
    if (this.#blockStreamId === 0 || id !== this.#blockStreamId) {
      throw protocolError("CONTINUATION without its HEADERS");
    }
    this.#blockBytes += length;
    const { headerBlockBytesMax, continuationFramesMax } = this.#limits;
    if (this.#blockBytes > headerBlockBytesMax || this.#blockParts.length > continuationFramesMax) {
      throw new ConnectionError(ErrorCode.ENHANCE_YOUR_CALM, "header block too large");
    }
    this.#blockParts.push(Buffer.from(bytes.subarray(lo, lo + length)));
    if ((flags & Flag.END_HEADERS) === 0) return;
    const whole = Buffer.concat(this.#blockParts, this.#blockBytes);
    this.#blockParts = [];
    this.#blockStreamId = 0;
    const endStream = (this.#blockFlags & Flag.END_STREAM) !== 0;
    this.#handler.onHeaderBlock(id, whole, 0, whole.length, endStream);
  }
}

function frameLength(bytes: Buffer, at: number): number {
  const length =
    ((bytes[at] as number) << 16) | ((bytes[at + 1] as number) << 8) | (bytes[at + 2] as number);
  if (length > FRAME_BYTES_MAX) throw sizeError("frame larger than allowed");
  return length;
}
