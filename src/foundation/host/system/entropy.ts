import type { Entropy } from "#io";

/** Random bytes from the kernel, through OpenSSL. */
export const systemEntropy: Entropy = {
  // node:crypto is loaded on demand, since most short commands do not need it.
  bytes: (count) => process.getBuiltinModule("node:crypto").randomBytes(count),
};
