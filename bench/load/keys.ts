/** Deterministic 8-byte keys, as latin1 strings and as bytes written into a message. */

const ORDERED_PREFIX = 0x6b657973;
/** Odd, so that multiplying by it permutes the 32-bit numbers. */
const SCATTER = 0x9e3779b1;

export const KEY_BYTES = 8;

/** Writes key number `index` of a sequence that ascends in byte order and shares one prefix. */
export function writeOrderedKey(into: Buffer, offset: number, index: number): void {
  writeUint32(into, offset, ORDERED_PREFIX);
  writeUint32(into, offset + 4, index);
}

/** Writes key number `index` of a sequence of distinct keys spread over the whole keyspace. */
export function writeScatteredKey(into: Buffer, offset: number, index: number): void {
  writeUint32(into, offset, Math.imul(index + 1, SCATTER) >>> 0);
  writeUint32(into, offset + 4, index);
}

export function orderedKey(index: number): string {
  const bytes = Buffer.alloc(KEY_BYTES);
  writeOrderedKey(bytes, 0, index);
  return bytes.latin1Slice();
}

export function scatteredKey(index: number): string {
  const bytes = Buffer.alloc(KEY_BYTES);
  writeScatteredKey(bytes, 0, index);
  return bytes.latin1Slice();
}

/** Writing the bytes directly is several times faster than Buffer's writeUInt32BE. */
export function writeUint32(into: Buffer, offset: number, value: number): void {
  into[offset] = value >>> 24;
  into[offset + 1] = value >>> 16;
  into[offset + 2] = value >>> 8;
  into[offset + 3] = value;
}
