/**
 * A pool of the buffers that hold encoded range responses until they are sent. Without reuse, major
 * garbage collections take a third of the CPU time of a large range read.
 */
import { assert, ByteWriter } from "#base";
import type { ServerCall } from "#grpc";

/** A buffer counts as full at this size, though its last record may extend past it. */
export const RANGE_BUFFER_BYTES = 128 * 1024;
const CAPACITY_BYTES = RANGE_BUFFER_BYTES + 32 * 1024;
/** Once the buffers in use total this size, range responses stop encoding ahead of sending. */
const IN_USE_BYTES_MAX = 16 * 1024 * 1024;
/** The most free buffers kept for reuse: enough for a few pages of Kubernetes objects. */
const FREE_MAX = 28;

export class RangeBuffers {
  readonly #free: ByteWriter[] = [];
  readonly #inUse = new Set<ByteWriter>();

  get isExhausted(): boolean {
    let bytes = 0;
    for (const { buffer } of this.#inUse) {
      bytes += buffer.length;
      if (bytes >= IN_USE_BYTES_MAX) return true;
    }
    return false;
  }

  /** Returns an empty writer, even above the memory limit. The caller must `release` it. */
  acquire(): ByteWriter {
    const writer = this.#free.pop() ?? new ByteWriter(CAPACITY_BYTES);
    this.#inUse.add(writer);
    return writer;
  }

  /** Returns `writer` to the pool. No view of its buffer may be used afterwards. */
  release(writer: ByteWriter): void {
    assert(this.#inUse.delete(writer), "a buffer was released twice");
    if (this.#free.length >= FREE_MAX || writer.buffer.length > CAPACITY_BYTES) return;
    writer.reset();
    this.#free.push(writer);
  }
}

/**
 * The buffers of one response. A read must not keep a buffer in a local variable: a paused
 * generator would keep it alive after its release, outside the memory limit.
 */
export class HeldBuffers {
  readonly #pool: RangeBuffers;
  readonly #held: ByteWriter[] = [];

  constructor(pool: RangeBuffers) {
    this.#pool = pool;
  }

  get isEmpty(): boolean {
    return this.#held.length === 0;
  }

  get mayGrow(): boolean {
    return !this.#pool.isExhausted;
  }

  get last(): ByteWriter {
    return this.#held.at(-1) as ByteWriter;
  }

  /** The buffer to append to: the last one, or a new one if that is full. */
  open(): ByteWriter {
    if (this.isEmpty || this.last.length >= RANGE_BUFFER_BYTES) {
      this.#held.push(this.#pool.acquire());
    }
    return this.last;
  }

  /** Sends and releases the first buffer. Returns false if the client's send buffer is now full. */
  sendFirst(call: ServerCall): boolean {
    const isOpen = call.sendChunk((this.#held[0] as ByteWriter).view());
    this.#pool.release(this.#held.shift() as ByteWriter);
    return isOpen;
  }

  release(): void {
    for (const buffer of this.#held.splice(0)) this.#pool.release(buffer);
  }
}
