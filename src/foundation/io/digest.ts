/** A running hash. */
export interface Digest {
  update(bytes: Uint8Array): void;
  /** Finalizes the hash. */
  digest(): Buffer;
}

export interface Digests {
  sha1(): Digest;
  sha256(): Digest;
  /**
   * AES-128-GMAC (NIST SP 800-38D) with a zero key and nonce: 16 bytes that detect corruption but
   * not tampering, in a third of the time of SHA-256 (docs/internals/replication.md).
   */
  gmac(): Digest;
}
