/**
 * The SHA-256 of a snapshot on its way, which can go back a little: when a connection breaks,
 * neither side reads again what has arrived. That would take longer than the other side waits, and
 * a store's own file has other bytes in its free pages by then.
 */
import type { Digest, Digests } from "../seam/index.ts";

const MARK_BYTES = 1024 * 1024;
/** The newest: more MiB than a connection has under way. Beyond: it goes back to the start. */
const MARKS_MAX = 256;

export class ResumableHash {
  /** Bytes hashed. */
  offset = 0;
  readonly #digests: Digests;
  #digest: Digest;
  /** As it was at multiples of MARK_BYTES, oldest first. */
  #marks: { readonly offset: number; readonly digest: Digest }[] = [];

  constructor(digests: Digests) {
    this.#digests = digests;
    this.#digest = digests.sha256();
  }

  update(bytes: Uint8Array): void {
    for (let lo = 0; lo < bytes.length; ) {
      const piece = bytes.subarray(lo, lo + MARK_BYTES - (this.offset % MARK_BYTES));
      this.#digest.update(piece);
      lo += piece.length;
      this.offset += piece.length;
      if (this.offset % MARK_BYTES !== 0) return;
      this.#marks.push({ offset: this.offset, digest: this.#digest.copy() });
      if (this.#marks.length > MARKS_MAX) this.#marks.shift();
    }
  }

  /** One that stands at `offsetMax`, or as near before as it can. This one is left as it is. */
  rewound(offsetMax: number): ResumableHash {
    const hash = new ResumableHash(this.#digests);
    hash.#marks = this.#marks.filter(({ offset }) => offset <= offsetMax);
    const mark = hash.#marks.at(-1);
    if (mark === undefined) return hash;
    hash.offset = mark.offset;
    hash.#digest = mark.digest.copy();
    return hash;
  }

  /** Of the first `offset` bytes. */
  sha256(): Buffer {
    return this.#digest.copy().digest();
  }
}
