/** Parses integers, booleans and durations with the syntax that Go accepts. */
import { quote } from "#base";

const TRUE = new Set(["1", "t", "T", "TRUE", "true", "True"]);
const FALSE = new Set(["0", "f", "F", "FALSE", "false", "False"]);

export function parseBool(text: string): boolean {
  if (TRUE.has(text)) return true;
  if (FALSE.has(text)) return false;
  throw new Error(`${quote(text)} is neither true nor false`);
}

const INT64_MAX = (1n << 63n) - 1n;
const UINT64_MAX = (1n << 64n) - 1n;

/**
 * Parses a signed 64-bit integer, or throws. With base 0, the prefix (0x, 0o, 0b or 0) selects the
 * base.
 */
export function parseInt64(text: string, base: 0 | 10 | 16): bigint {
  const [, sign = "", rest = ""] = /^([+-]?)(.*)$/s.exec(text) ?? [];
  const magnitude = magnitudeOf(rest, base);
  if (magnitude === undefined) throw notANumber(text, base);
  const isOut = sign === "-" ? magnitude > INT64_MAX + 1n : magnitude > INT64_MAX;
  if (isOut) throw outOfRange(text);
  return sign === "-" ? -magnitude : magnitude;
}

/** Parses an unsigned 64-bit integer, such as a member or cluster ID, or throws. */
export function parseUint64(text: string, base: 10 | 16): bigint {
  const value = magnitudeOf(text, base);
  if (value === undefined) throw notANumber(text, base);
  if (value > UINT64_MAX) throw outOfRange(text);
  return value;
}

function notANumber(text: string, base: 0 | 10 | 16): Error {
  if (base === 0 && /^0\d+$/.test(text)) {
    return new Error(`${quote(text)} is not an octal number; remove the leading 0`);
  }
  return new Error(`${quote(text)} is not a ${base === 16 ? "hexadecimal" : "whole"} number`);
}

function outOfRange(text: string): Error {
  return new Error(`${quote(text)} does not fit in 64 bits`);
}

function magnitudeOf(text: string, base: 0 | 10 | 16): bigint | undefined {
  if (base === 10) return /^[0-9]+$/.test(text) ? BigInt(text) : undefined;
  if (base === 16) return /^[0-9a-f]+$/i.test(text) ? BigInt(`0x${text}`) : undefined;
  const plain = text.replace(/(?<=[0-9a-fx])_(?=[0-9a-f])/gi, "");
  if (/^0[0-7]+$/.test(plain)) return BigInt(`0o${plain.slice(1)}`);
  if (/^(0|[1-9][0-9]*|0x[0-9a-f]+|0o[0-7]+|0b[01]+)$/i.test(plain)) return BigInt(plain);
  return undefined;
}

const GO_UNITS: ReadonlyMap<string, number> = new Map([
  ["ns", 1],
  ["us", 1e3],
  ["µs", 1e3],
  ["μs", 1e3],
  ["ms", 1e6],
  ["s", 1e9],
  ["m", 60e9],
  ["h", 3600e9],
]);
const DAY_NS = 24 * 3600e9;
const LONG_UNITS = new Map([...GO_UNITS, ["d", DAY_NS], ["w", 7 * DAY_NS], ["y", 365 * DAY_NS]]);
const PART = /(\d+\.?\d*|\.\d+)([^\d.]*)/y;

/** Parses a duration such as `1h2m3.5s` into milliseconds. Throws Go's error messages. */
export function parseGoDuration(text: string): number {
  return durationIn(GO_UNITS, text);
}

/** As parseGoDuration, with days (d), weeks (w) and years of 365 days (y) as further units. */
export function parseDuration(text: string): number {
  return durationIn(LONG_UNITS, text);
}

function durationIn(unitsNs: ReadonlyMap<string, number>, text: string): number {
  const [, sign = "", rest = ""] = /^([+-]?)(.*)$/s.exec(text) ?? [];
  if (rest === "0") return 0;
  const invalid = (): Error => new Error(`time: invalid duration ${quote(text)}`);
  let ns = 0;
  PART.lastIndex = 0;
  do {
    const [, count, unit = ""] = PART.exec(rest) ?? [];
    if (count === undefined) throw invalid();
    if (unit === "") throw new Error(`time: missing unit in duration ${quote(text)}`);
    const unitNs = unitsNs.get(unit);
    if (unitNs === undefined) {
      throw new Error(`time: unknown unit ${quote(unit)} in duration ${quote(text)}`);
    }
    ns += Number(count) * unitNs;
  } while (PART.lastIndex < rest.length);
  // Reject a duration that would overflow in Go, which stores nanoseconds in a signed 64-bit
  // integer.
  if (ns > 2 ** 63) throw invalid();
  return (sign === "-" ? -ns : ns) / 1e6;
}
