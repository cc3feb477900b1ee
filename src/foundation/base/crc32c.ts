/**
 * CRC-32C (Castagnoli), reflected polynomial 0x82f63b78, slicing by 8.
 *
 * Same contract as Go's `crc32.Update`: a seed of 0 starts, the result of one call seeds the next.
 *
 * Source: RFC 3720 appendix B.4 for the check values in the test.
 */
import { WordViews } from "./word-view.ts";

const POLYNOMIAL = 0x82f63b78;
const TABLE = new Int32Array(8 * 256);
/** Below this length, a call into native code costs more than it saves. */
const NATIVE_BYTES_MIN = 512;
const views = new WordViews();

export type NativeCrc32c = (bytes: Uint8Array, seed: number) => number;
let native: NativeCrc32c | undefined;

for (let byte = 0; byte < 256; byte += 1) {
  let value = byte;
  for (let bit = 0; bit < 8; bit += 1) {
    value = (value & 1) === 1 ? (value >>> 1) ^ POLYNOMIAL : value >>> 1;
  }
  TABLE[byte] = value;
}
for (let slice = 1; slice < 8; slice += 1) {
  for (let byte = 0; byte < 256; byte += 1) {
    const previous = TABLE[(slice - 1) * 256 + byte] as number;
    TABLE[slice * 256 + byte] = (previous >>> 8) ^ (TABLE[previous & 0xff] as number);
  }
}

/**
 * Makes `crc32c` use a native implementation for long inputs, on this thread only. The checksums
 * are the same.
 */
export function useNativeCrc32c(compute: NativeCrc32c): void {
  native = compute;
}

/** CRC of `bytes[lo, hi)` continued from `seed`; an unsigned 32-bit number. */
export function crc32c(seed: number, bytes: Uint8Array, lo = 0, hi = bytes.length): number {
  if (hi - lo < NATIVE_BYTES_MIN || native === undefined) return fromTable(seed, bytes, lo, hi);
  const isWhole = lo === 0 && hi === bytes.length;
  const part = isWhole ? bytes : new Uint8Array(bytes.buffer, bytes.byteOffset + lo, hi - lo);
  return native(part, seed >>> 0);
}

function fromTable(seed: number, bytes: Uint8Array, lo: number, hi: number): number {
  const table = TABLE;
  const view = views.of(bytes);
  const end = bytes.byteOffset + hi;
  let at = bytes.byteOffset + lo;
  let crc = ~seed;
  for (; at + 8 <= end; at += 8) {
    crc ^= view.getInt32(at, true);
    const next = view.getInt32(at + 4, true);
    crc =
      (table[1792 + (crc & 0xff)] as number) ^
      (table[1536 + ((crc >>> 8) & 0xff)] as number) ^
      (table[1280 + ((crc >>> 16) & 0xff)] as number) ^
      (table[1024 + (crc >>> 24)] as number) ^
      (table[768 + (next & 0xff)] as number) ^
      (table[512 + ((next >>> 8) & 0xff)] as number) ^
      (table[256 + ((next >>> 16) & 0xff)] as number) ^
      (table[next >>> 24] as number);
  }
  for (; at < end; at += 1) {
    crc = (crc >>> 8) ^ (table[(crc ^ view.getUint8(at)) & 0xff] as number);
  }
  return ~crc >>> 0;
}
