/**
 * The buffers that hold encoded range responses until they are sent. They are reused: with a new
 * allocation each time, major GCs take a third of a list's CPU time.
 */
import { assert, ByteWriter } from "#base";

/** A buffer counts as full at this size, though its last record may extend past it. */
export const RANGE_BUFFER_BYTES = 256 * 1024;
const CAPACITY_BYTES = RANGE_BUFFER_BYTES + 32 * 1024;
/** Once the buffers in use total this size, range responses stop encoding ahead of sending. */
const IN_USE_BYTES_MAX = 16 * 1024 * 1024;
/** The most free buffers kept for reuse: enough for a few pages of Kubernetes objects. */
const FREE_MAX = 16;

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

  /** No view of `writer` may be used afterwards. */
  release(writer: ByteWriter): void {
    assert(this.#inUse.delete(writer), "a buffer was released twice");
    if (this.#free.length >= FREE_MAX || writer.buffer.length > CAPACITY_BYTES) return;
    writer.reset();
    this.#free.push(writer);
  }
}
