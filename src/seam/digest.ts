/** A running cryptographic hash. */
export interface Digest {
  update(bytes: Uint8Array): void;
  /** One that goes on from the same bytes, by itself. */
  copy(): Digest;
  digest(): Buffer;
}

export interface Digests {
  sha1(): Digest;
  sha256(): Digest;
}
