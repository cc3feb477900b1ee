/**
 * A checksum for file transfers that can be rewound to an earlier offset. When a connection breaks,
 * both sides can then resume without rereading the bytes that were already sent. Rereading would
 * take longer than the peer's timeout. It could also give other bytes, because a running store
 * reuses the free pages of its file.
 *
 * The checksum is a hash chain: each link is the digest of the previous link and the next MiB. The
 * result is the digest of the last link and the remaining bytes, if any.
 */

const LINK_BYTES = 1024 * 1024;
/**
 * How many MiB a checksum can be rewound, which is more than a connection can have in flight. A
 * rewind to an older offset restarts the checksum at offset 0.
 */
const LINKS_MAX = 256;

/** The part of io/Digests that the checksum needs. */
interface Digests {
  gmac(): { update(bytes: Uint8Array): void; digest(): Buffer };
}

interface Link {
  /** The file offset up to which `digest` covers the data. */
  readonly offset: number;
  readonly digest: Buffer;
}

export class TransferChecksum {
  /** Bytes hashed so far. */
  offset: number;
  readonly #digests: Digests;
  /** The retained links of the hash chain, oldest first. */
  readonly #links: Link[];
  #next: ReturnType<Digests["gmac"]>;

  constructor(digests: Digests, links: Link[] = []) {
    this.#digests = digests;
    this.#links = links;
    this.offset = links.at(-1)?.offset ?? 0;
    this.#next = this.#beginLink();
  }

  update(bytes: Uint8Array): this {
    for (let lo = 0; lo < bytes.length;) {
      const part = bytes.subarray(lo, lo + LINK_BYTES - (this.offset % LINK_BYTES));
      this.#next.update(part);
      lo += part.length;
      this.offset += part.length;
      if (this.offset % LINK_BYTES !== 0) break;
      this.#links.push({ offset: this.offset, digest: this.#next.digest() });
      if (this.#links.length > LINKS_MAX) this.#links.shift();
      this.#next = this.#beginLink();
    }
    return this;
  }

  /** Returns a new checksum, rewound to the last retained MiB boundary at or before `offsetMax`. */
  rewound(offsetMax: number): TransferChecksum {
    const links = this.#links.filter(({ offset }) => offset <= offsetMax);
    return new TransferChecksum(this.#digests, links);
  }

  /** The 16-byte checksum of the first `offset` bytes. Afterwards only `rewound` may be called. */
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
