/**
 * The output buffer of an HTTP/2 connection. Frames accumulate here until the socket's owner calls
 * `take`. The returned bytes are not overwritten until it calls `recycle`, so they can be written
 * to the socket without a copy.
 */
import { FRAME_HEADER_BYTES, writeFrameHeader } from "./frame.ts";
import { OUTPUT_CHUNK_BYTES_MAX, OUTPUT_CHUNK_BYTES_MIN } from "./limits.ts";

const EMPTY = Buffer.alloc(0);
/** An output chunk with fewer free bytes than this is not kept for further frames. */
const REMAINDER_BYTES_MIN = 128;
/**
 * How many used output chunks one connection keeps for reuse. Any further chunks are left to the
 * garbage collector.
 */
const RETIRED_CHUNKS_MAX = 16;
const FREE_CHUNKS_MAX = 32;

/**
 * A pool of maximum-size chunks, shared by all connections. Allocating a new chunk each time would
 * cause frequent major garbage collections.
 */
const freeChunks: Buffer[] = [];

/** Maps each queued view to the pooled chunk behind it, so that the chunk can be reused. */
const queuedChunks = new WeakMap<Buffer, Buffer>();

function newChunk(): Buffer {
  return freeChunks.pop() ?? Buffer.allocUnsafeSlow(OUTPUT_CHUNK_BYTES_MAX);
}

function freeChunk(chunk: Buffer): void {
  if (freeChunks.length < FREE_CHUNKS_MAX) freeChunks.push(chunk);
}

/**
 * Appends a copy of `bytes` to `queue`, using pooled chunks. A remainder of less than half a chunk
 * gets a buffer of its own.
 */
export function queueCopy(queue: Buffer[], bytes: Buffer): void {
  let at = 0;
  while (2 * (bytes.length - at) >= OUTPUT_CHUNK_BYTES_MAX) {
    const chunk = newChunk();
    const view = chunk.subarray(0, bytes.copy(chunk, 0, at));
    queuedChunks.set(view, chunk);
    queue.push(view);
    at += view.length;
  }
  if (at < bytes.length) queue.push(Buffer.from(bytes.subarray(at)));
}

/**
 * Call when a queued buffer has been sent. If it is part of a pooled chunk, the chunk is returned
 * to the pool.
 */
export function releaseQueued(item: Buffer): void {
  const chunk = queuedChunks.get(item);
  if (chunk !== undefined && queuedChunks.delete(item)) freeChunk(chunk);
}

export class OutputBuffer {
  /** The chunk being filled; valid until the next `reserve`. */
  buffer: Buffer = EMPTY;
  #at = 0;
  /** Offset in `buffer` of the first byte that has not been taken yet. */
  #start = 0;
  #full: Buffer[] = [];
  #fullBytes = 0;
  #chunkBytes = OUTPUT_CHUNK_BYTES_MIN;
  /** Maximum-size chunks that are no longer being written to, oldest first. Kept for `recycle`. */
  readonly #retired: Buffer[] = [];
  /** How many of the `#retired` chunks `take` has already returned in full. */
  #retiredTaken = 0;
  #isSignalled = false;
  readonly #onOutput: () => void;

  /** `onOutput` is called when the first byte is appended after a `take`. */
  constructor(onOutput: () => void) {
    this.#onOutput = onOutput;
  }

  /** Bytes appended and not yet taken. */
  get pendingBytes(): number {
    return this.#fullBytes + this.#at - this.#start;
  }

  /** Reserves contiguous space and returns its offset in `buffer`. The caller fills all of it. */
  reserve(bytes: number): number {
    if (!this.#isSignalled) {
      this.#isSignalled = true;
      this.#onOutput();
    }
    const offset = this.#at;
    if (offset + bytes > this.buffer.length) return this.#grow(bytes);
    this.#at = offset + bytes;
    return offset;
  }

  /**
   * Writes a frame header and reserves space for the payload. Returns the payload's offset in
   * `buffer`.
   */
  frame(length: number, typeAndFlags: number, streamId: number): number {
    const at = this.reserve(FRAME_HEADER_BYTES + length);
    writeFrameHeader(this.buffer, at, length, typeAndFlags, streamId);
    return at + FRAME_HEADER_BYTES;
  }

  #grow(bytes: number): number {
    this.#seal();
    if (this.#full.length > 0) {
      this.#chunkBytes = Math.min(this.#chunkBytes * 2, OUTPUT_CHUNK_BYTES_MAX);
    }
    this.#retire();
    const size = Math.max(bytes, this.#chunkBytes);
    this.buffer = size === OUTPUT_CHUNK_BYTES_MAX ? newChunk() : Buffer.allocUnsafeSlow(size);
    this.#start = 0;
    this.#at = bytes;
    return 0;
  }

  #retire(): void {
    if (this.buffer.length !== OUTPUT_CHUNK_BYTES_MAX) return;
    if (this.#retired.length < RETIRED_CHUNKS_MAX) this.#retired.push(this.buffer);
  }

  #seal(): void {
    if (this.#at === this.#start) return;
    this.#full.push(this.buffer.subarray(this.#start, this.#at));
    this.#fullBytes += this.#at - this.#start;
    this.#start = this.#at;
  }

  /** Returns all pending output, in order, and passes its ownership to the caller. */
  take(): Buffer[] {
    this.#seal();
    const taken = this.#full;
    if (this.#fullBytes * 8 < this.#chunkBytes && this.#chunkBytes > OUTPUT_CHUNK_BYTES_MIN) {
      this.#chunkBytes >>= 1;
    } else if (this.#fullBytes * 2 > this.#chunkBytes) {
      this.#chunkBytes = Math.min(this.#chunkBytes * 2, OUTPUT_CHUNK_BYTES_MAX);
    }
    this.#full = [];
    this.#fullBytes = 0;
    this.#isSignalled = false;
    if (this.buffer.length - this.#at < REMAINDER_BYTES_MIN) {
      this.#retire();
      this.#dropChunk();
    }
    this.#retiredTaken = this.#retired.length;
    return taken;
  }

  /**
   * Returns the chunks that `take` has handed out to the pool that all connections share. Call it
   * only after the socket has finished writing them.
   */
  recycle(): void {
    if (this.#retiredTaken === 0) return;
    for (const chunk of this.#retired.splice(0, this.#retiredTaken)) freeChunk(chunk);
    this.#retiredTaken = 0;
  }

  /** Frees all chunks of an idle connection. Does nothing if output is pending. */
  release(): void {
    if (this.#at !== this.#start) return;
    this.#retired.length = 0;
    this.#retiredTaken = 0;
    this.#dropChunk();
  }

  #dropChunk(): void {
    this.buffer = EMPTY;
    this.#at = 0;
    this.#start = 0;
  }
}
