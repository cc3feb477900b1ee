/**
 * Reads and writes 64-bit integers in buffers, as bigints. Buffer's own methods take about fifty
 * times as long, because they shift and combine several bigints.
 */
const scratch64 = new BigUint64Array(1);
const scratch8 = new Uint8Array(scratch64.buffer);

/** Reads eight bytes at `at`, little-endian. The caller checks the bounds. */
export function readUint64Le(bytes: Uint8Array, at: number): bigint {
  for (let byte = 0; byte < 8; byte += 1) scratch8[byte] = bytes[at + byte] as number;
  return scratch64[0] as bigint;
}

/** Reads eight bytes at `at`, big-endian. The caller checks the bounds. */
export function readUint64Be(bytes: Uint8Array, at: number): bigint {
  for (let byte = 0; byte < 8; byte += 1) scratch8[byte] = bytes[at + 7 - byte] as number;
  return scratch64[0] as bigint;
}

/** Writes the low 64 bits of `value`, little-endian, and returns the position after them. */
export function writeUint64Le(bytes: Uint8Array, value: bigint, at: number): number {
  scratch64[0] = value;
  for (let byte = 0; byte < 8; byte += 1) bytes[at + byte] = scratch8[byte] as number;
  return at + 8;
}

/** Writes the low 64 bits of `value`, big-endian, and returns the position after them. */
export function writeUint64Be(bytes: Uint8Array, value: bigint, at: number): number {
  scratch64[0] = value;
  for (let byte = 0; byte < 8; byte += 1) bytes[at + 7 - byte] = scratch8[byte] as number;
  return at + 8;
}

/**
 * Returns `hi` * 2^32 + `lo`, rounded beyond 2^53. `lo` is unsigned. The multiplication is skipped
 * when `hi` is 0, because V8 treats even a small product as a double. Storing a double in a field
 * makes V8 box that field in all objects of the same shape.
 */
export function fromHalves(hi: number, lo: number): number {
  return hi === 0 ? lo : hi * 0x1_0000_0000 + lo;
}

/** As Go's `%016x`. A negative value, which a lease ID may be, keeps its sign. */
export function hex16(value: bigint | number): string {
  if (value < 0) return `-${(-value).toString(16).padStart(15, "0")}`;
  return value.toString(16).padStart(16, "0");
}
