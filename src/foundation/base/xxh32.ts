/**
 * XXH32, used for Holdfast's own formats at a third of the cost of CRC-32C. It detects every change
 * within one aligned four-byte word, and misses other changes with a probability of 2^-32.
 *
 * Source: xxHash fast digest algorithm, version 0.1.1, section "XXH32 algorithm description".
 */
import { WordViews } from "./word-view.ts";

const PRIME_1 = 0x9e3779b1 | 0;
const PRIME_2 = 0x85ebca77 | 0;
const PRIME_3 = 0xc2b2ae3d | 0;
const PRIME_4 = 0x27d4eb2f;
const PRIME_5 = 0x165667b1;
const STRIPE_BYTES = 16;
const views = new WordViews();

/** Hash of `bytes[lo, hi)` with a 32-bit seed, as an unsigned 32-bit number. */
export function xxh32(seed: number, bytes: Uint8Array, lo = 0, hi = bytes.length): number {
  const view = views.of(bytes);
  let at = bytes.byteOffset + lo;
  const end = bytes.byteOffset + hi;
  let hash = (seed + PRIME_5) | 0;
  if (end - at >= STRIPE_BYTES) {
    let one = (seed + PRIME_1 + PRIME_2) | 0;
    let two = (seed + PRIME_2) | 0;
    let three = seed | 0;
    let four = (seed - PRIME_1) | 0;
    for (; at + STRIPE_BYTES <= end; at += STRIPE_BYTES) {
      one = round(one, view.getInt32(at, true));
      two = round(two, view.getInt32(at + 4, true));
      three = round(three, view.getInt32(at + 8, true));
      four = round(four, view.getInt32(at + 12, true));
    }
    hash = (rotate(one, 1) + rotate(two, 7) + rotate(three, 12) + rotate(four, 18)) | 0;
  }
  hash = (hash + hi - lo) | 0;
  for (; at + 4 <= end; at += 4) {
    const word = Math.imul(view.getInt32(at, true), PRIME_3);
    hash = Math.imul(rotate((hash + word) | 0, 17), PRIME_4);
  }
  for (; at < end; at += 1) {
    const byte = Math.imul(view.getUint8(at), PRIME_5);
    hash = Math.imul(rotate((hash + byte) | 0, 11), PRIME_1);
  }
  hash = Math.imul(hash ^ (hash >>> 15), PRIME_2);
  hash = Math.imul(hash ^ (hash >>> 13), PRIME_3);
  return (hash ^ (hash >>> 16)) >>> 0;
}

function round(lane: number, word: number): number {
  return Math.imul(rotate((lane + Math.imul(word, PRIME_2)) | 0, 13), PRIME_1);
}

function rotate(value: number, bits: number): number {
  return (value << bits) | (value >>> (32 - bits));
}
