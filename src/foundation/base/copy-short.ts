/** Copies a few bytes to `target[at...]`. For short inputs, a loop beats `set` and `copy`. */
export function copyShort(
  source: Uint8Array,
  target: Uint8Array,
  at: number,
  count = source.length,
): void {
  for (let from = 0; from < count; from += 1) target[at + from] = source[from] as number;
}
