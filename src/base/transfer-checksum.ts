/**
 * The checksum of a file on its way, which can go back a little: when a connection breaks, neither
 * side reads again what has arrived. That would take longer than the other side waits, and a
 * store's own file has other bytes in its free pages by then.
 *
 * Shape: a chain. Each link is the digest of the link before and the next MiB; the checksum is that
 *   of the last link and the rest, which may be nothing.
 */

const LINK_BYTES = 1024 * 1024;
/** The newest: more MiB than a connection has under way. Beyond: it goes back to the start. */
const LINKS_MAX = 256;

/** What it needs of io/Digests. */
interface Digests {
  gmac(): { update(bytes: Uint8Array): void; digest(): Buffer };
}

interface Link {
  /** Bytes of the file that it stands for. */
  readonly offset: number;
  readonly digest: Buffer;
}

export class TransferChecksum {
  /** Bytes taken in. */
  offset: number;
  readonly #digests: Digests;
  /** Oldest first. */
  readonly #links: Link[];
  #next: ReturnType<Digests["gmac"]>;

  constructor(digests: Digests, links: Link[] = []) {
    this.#digests = digests;
    this.#links = links;
    this.offset = links.at(-1)?.offset ?? 0;
    this.#next = this.#beginLink();
  }

  update(bytes: Uint8Array): this {
    for (let lo = 0; lo < bytes.length; ) {
      const piece = bytes.subarray(lo, lo + LINK_BYTES - (this.offset % LINK_BYTES));
      this.#next.update(piece);
      lo += piece.length;
      this.offset += piece.length;
      if (this.offset % LINK_BYTES !== 0) break;
      this.#links.push({ offset: this.offset, digest: this.#next.digest() });
      if (this.#links.length > LINKS_MAX) this.#links.shift();
      this.#next = this.#beginLink();
    }
    return this;
  }

  /** One that stands at `offsetMax`, or as near before as it can. This one is left as it is. */
  rewound(offsetMax: number): TransferChecksum {
    const links = this.#links.filter(({ offset }) => offset <= offsetMax);
    return new TransferChecksum(this.#digests, links);
  }

  /** 16 bytes, of the first `offset`. Afterwards it can only be rewound. */
  end(): Buffer {
    return this.#next.digest();
  }

  #beginLink() {
    const next = this.#digests.gmac();
    const last = this.#links.at(-1);
    if (last !== undefined) next.update(last.digest);
    return next;
  }
}
