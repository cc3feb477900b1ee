import zlib from "node:zlib";

/** @types/node does not declare this function. */
type Zlib = typeof zlib & { crc32c(data: Uint8Array, seed: number): number };

/**
 * The CRC-32C (Castagnoli) of `bytes[lo, hi)`, as an unsigned 32-bit number. As in Go's
 * `crc32.Update`, a seed of 0 starts, and the result of one call seeds the next.
 */
export function crc32c(seed: number, bytes: Uint8Array, lo = 0, hi = bytes.length): number {
  const isWhole = lo === 0 && hi === bytes.length;
  const part = isWhole ? bytes : new Uint8Array(bytes.buffer, bytes.byteOffset + lo, hi - lo);
  return (zlib as Zlib).crc32c(part, seed >>> 0);
}
