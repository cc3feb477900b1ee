/** Sizes as etcd's tools print them. */

const UNITS = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];

/** Formats a size in powers of 1000, with one decimal for numbers below ten: "1.5 kB". */
export function humanBytes(count: number): string {
  if (count < 10) return `${count} B`;
  const exponent = Math.min(Math.floor(Math.log10(count) / 3), UNITS.length - 1);
  const value = Math.floor((count / 1000 ** exponent) * 10 + 0.5) / 10;
  return `${value < 10 ? value.toFixed(1) : roundToEven(value)} ${UNITS[exponent]}`;
}

/** Rounds half to even, as Go does when it prints a float without decimals. */
function roundToEven(value: number): number {
  const lower = Math.floor(value);
  if (value - lower !== 0.5) return Math.round(value);
  return lower % 2 === 0 ? lower : lower + 1;
}
