const SIZE = /^(\d+(?:\.\d+)?) ?(?:([kmgt])(i?))?b?$/i;
const POWERS = "kmgt";

/**
 * Parses a size such as `4096`, `500MB`, `1.5 GiB` or `2Gi`, rounded to whole bytes. Units with an
 * `i` are powers of 1024, the others of 1000. Returns undefined for anything else.
 */
export function parseSize(text: string): number | undefined {
  const [, number, unit, binary] = SIZE.exec(text) ?? [];
  if (number === undefined) return undefined;
  if (unit === undefined && number.includes(".")) return undefined;
  const power = unit === undefined ? 0 : POWERS.indexOf(unit.toLowerCase()) + 1;
  const bytes = Math.round(Number(number) * (binary ? 1024 : 1000) ** power);
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}
