/** Implements `Digests` with node:crypto. */
import { createCipheriv, createHash } from "node:crypto";
import type { Digest, Digests } from "#io";

const GMAC_KEY = Buffer.alloc(16);
const GMAC_NONCE = Buffer.alloc(12);

/** Computes a GMAC: AES-GCM that encrypts nothing and takes all input as authenticated data. */
function gmac(): Digest {
  const cipher = createCipheriv("aes-128-gcm", GMAC_KEY, GMAC_NONCE);
  return {
    update: (bytes) => void cipher.setAAD(bytes),
    digest: () => {
      cipher.final();
      return cipher.getAuthTag();
    },
  };
}

export const systemDigests: Digests = {
  sha1: () => createHash("sha1"),
  sha256: () => createHash("sha256"),
  gmac,
};
