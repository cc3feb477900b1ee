/**
 * Reading memory four bytes at a time: a checksum that gets its bytes one by one takes twice as
 * long.
 *
 * Views are dear to make, as is the question whose memory a buffer is. Calls of one checksum that
 * follow each other nearly always read the same buffer, or at least the same memory; the log has
 * two that take turns.
 */
interface Viewed {
  bytes: Uint8Array;
  memory: ArrayBufferLike;
  view: DataView;
}

export class WordViews {
  #last: Viewed = nothing();
  #other: Viewed = nothing();

  /** All of the memory behind `bytes`, which begin at `bytes.byteOffset` in it. Not to be kept. */
  of(bytes: Uint8Array): DataView {
    const last = this.#last;
    if (bytes === last.bytes) return last.view;
    const other = this.#other;
    if (bytes !== other.bytes) {
      const { buffer } = bytes;
      other.bytes = bytes;
      other.memory = buffer;
      other.view = last.memory === buffer ? last.view : new DataView(buffer);
    }
    this.#last = other;
    this.#other = last;
    return other.view;
  }
}

function nothing(): Viewed {
  const bytes = new Uint8Array(0);
  return { bytes, memory: bytes.buffer, view: new DataView(bytes.buffer) };
}
