/**
 * The buffers that hold encoded range responses until they are sent. They are reused: with a new
 * buffer for each piece, major GCs take a third of a list's CPU time.
 */
import { assert, ByteWriter } from "#base";

/** A piece is full from this size on. The record that fills it may end beyond. */
export const PIECE_BYTES = 256 * 1024;
const CAPACITY_BYTES = PIECE_BYTES + 32 * 1024;
/** Once the pieces in use reach this size, responses stop buffering after their current slice. */
const IN_USE_BYTES_MAX = 16 * 1024 * 1024;
/** Enough for a few pages of Kubernetes objects at once. */
const FREE_MAX = 16;

export class RangePieces {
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

  /** An empty writer, even when exhausted. The caller must `release` it. */
  acquire(): ByteWriter {
    const piece = this.#free.pop() ?? new ByteWriter(CAPACITY_BYTES);
    this.#inUse.add(piece);
    return piece;
  }

  /** No view of `piece` may be used afterwards. */
  release(piece: ByteWriter): void {
    assert(this.#inUse.delete(piece), "a piece is released once");
    if (this.#free.length >= FREE_MAX || piece.buffer.length > CAPACITY_BYTES) return;
    piece.reset();
    this.#free.push(piece);
  }
}
