/**
 * 64-bit integers as bigints in buffers: Buffer's own methods put them together from shifted
 * bigints, which takes some fifty times as long.
 */
const scratch64 = new BigUint64Array(1);
const scratch8 = new Uint8Array(scratch64.buffer);

/** The eight bytes at `at`, little-endian. They must be there. */
export function readUint64Le(bytes: Uint8Array, at: number): bigint {
  for (let byte = 0; byte < 8; byte += 1) scratch8[byte] = bytes[at + byte] as number;
  return scratch64[0] as bigint;
}

/** The eight bytes at `at`, big-endian. They must be there. */
export function readUint64Be(bytes: Uint8Array, at: number): bigint {
  for (let byte = 0; byte < 8; byte += 1) scratch8[byte] = bytes[at + 7 - byte] as number;
  return scratch64[0] as bigint;
}

/** The low 64 bits of `value`, little-endian; returns the position behind them. */
export function writeUint64Le(bytes: Uint8Array, value: bigint, at: number): number {
  scratch64[0] = value;
  for (let byte = 0; byte < 8; byte += 1) bytes[at + byte] = scratch8[byte] as number;
  return at + 8;
}

/** The low 64 bits of `value`, big-endian; returns the position behind them. */
export function writeUint64Be(bytes: Uint8Array, value: bigint, at: number): number {
  scratch64[0] = value;
  for (let byte = 0; byte < 8; byte += 1) bytes[at + 7 - byte] = scratch8[byte] as number;
  return at + 8;
}

/**
 * `hi` * 2^32 + `lo`, where `lo` is unsigned; beyond 2^53 the nearest double. What is multiplied
 * by 2^32 is a double to V8 however small it comes out, and each field that ever held one is boxed
 * in all objects of its shape.
 */
export function fromHalves(hi: number, lo: number): number {
  return hi === 0 ? lo : hi * 0x1_0000_0000 + lo;
}
