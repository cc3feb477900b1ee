/**
 * Compares `a[aLo, aHi)` with `b[bLo, bHi)`, returning < 0, 0 or > 0. For short keys this is faster
 * than a call to Buffer's `compare`.
 */
export function compareShort(
  a: Uint8Array,
  aLo: number,
  aHi: number,
  b: Uint8Array,
  bLo: number,
  bHi: number,
): number {
  const count = Math.min(aHi - aLo, bHi - bLo);
  for (let at = 0; at < count; at += 1) {
    const difference = (a[aLo + at] as number) - (b[bLo + at] as number);
    if (difference !== 0) return difference;
  }
  return aHi - aLo - (bHi - bLo);
}

/** `compareShort` for two whole keys. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  return compareShort(a, 0, a.length, b, 0, b.length);
}
