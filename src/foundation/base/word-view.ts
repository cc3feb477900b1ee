/**
 * Caches DataViews so that checksums can read four bytes at a time, which is twice as fast.
 *
 * Creating a view is expensive, and so is reading `bytes.buffer`. Consecutive calls nearly always
 * use the same buffer or ArrayBuffer. Two are cached because the WAL alternates between two.
 */
interface Viewed {
  bytes: Uint8Array;
  memory: ArrayBufferLike;
  view: DataView;
}

export class WordViews {
  #last: Viewed = nothing();
  #other: Viewed = nothing();

  /** A view of the whole ArrayBuffer, in which `bytes` starts at `byteOffset`. Do not retain it. */
  of(bytes: Uint8Array): DataView {
    const last = this.#last;
    if (bytes === last.bytes) return last.view;
    const other = this.#other;
    if (bytes !== other.bytes) {
      const { buffer } = bytes;
      other.bytes = bytes;
      if (other.memory !== buffer) {
        other.memory = buffer;
        other.view = last.memory === buffer ? last.view : new DataView(buffer);
      }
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
