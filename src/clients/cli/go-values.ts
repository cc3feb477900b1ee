/** Parses and formats integers, booleans and durations as Go does, with the same errors. */
import { quote } from "#base";

const TRUE = new Set(["1", "t", "T", "TRUE", "true", "True"]);
const FALSE = new Set(["0", "f", "F", "FALSE", "false", "False"]);

export function parseBool(text: string): boolean {
  if (TRUE.has(text)) return true;
  if (FALSE.has(text)) return false;
  throw new Error(`strconv.ParseBool: parsing ${quote(text)}: invalid syntax`);
}

const INT64_MAX = (1n << 63n) - 1n;
const UINT64_MAX = (1n << 64n) - 1n;

/** With base 0, the prefix (0x, 0o, 0b or 0) selects the base. Throws Go's error messages. */
export function parseInt64(text: string, base: 0 | 10 | 16): bigint {
  const [, sign = "", rest = ""] = /^([+-]?)(.*)$/s.exec(text) ?? [];
  const magnitude = magnitudeOf(rest, base);
  const failed = (why: string): Error =>
    new Error(`strconv.ParseInt: parsing ${quote(text)}: ${why}`);
  if (magnitude === undefined) throw failed("invalid syntax");
  const isOut = sign === "-" ? magnitude > INT64_MAX + 1n : magnitude > INT64_MAX;
  if (isOut) throw failed("value out of range");
  return sign === "-" ? -magnitude : magnitude;
}

/** As parseInt64, for ids of members and clusters. */
export function parseUint64(text: string, base: 10 | 16): bigint {
  const value = magnitudeOf(text, base);
  const failed = (why: string): Error =>
    new Error(`strconv.ParseUint: parsing ${quote(text)}: ${why}`);
  if (value === undefined) throw failed("invalid syntax");
  if (value > UINT64_MAX) throw failed("value out of range");
  return value;
}

function magnitudeOf(text: string, base: 0 | 10 | 16): bigint | undefined {
  if (base === 10) return /^[0-9]+$/.test(text) ? BigInt(text) : undefined;
  if (base === 16) return /^[0-9a-f]+$/i.test(text) ? BigInt(`0x${text}`) : undefined;
  const plain = text.replace(/(?<=[0-9a-fx])_(?=[0-9a-f])/gi, "");
  if (/^0[0-7]+$/.test(plain)) return BigInt(`0o${plain.slice(1)}`);
  if (/^(0|[1-9][0-9]*|0x[0-9a-f]+|0o[0-7]+|0b[01]+)$/i.test(plain)) return BigInt(plain);
  return undefined;
}

const UNIT_NS: Readonly<Record<string, number>> = {
  ns: 1,
  us: 1e3,
  µs: 1e3,
  μs: 1e3,
  ms: 1e6,
  s: 1e9,
  m: 60e9,
  h: 3600e9,
};
const PART = /(\d+\.?\d*|\.\d+)(ns|us|µs|μs|ms|s|m|h)/y;

/** Parses a duration such as `1h2m3.5s` into milliseconds. Throws Go's error messages. */
export function parseDuration(text: string): number {
  const [, sign = "", rest = ""] = /^([+-]?)(.*)$/s.exec(text) ?? [];
  if (rest === "0") return 0;
  let ns = 0;
  let at = 0;
  while (at < rest.length) {
    PART.lastIndex = at;
    const part = PART.exec(rest);
    if (part === null) break;
    ns += Number(part[1]) * (UNIT_NS[part[2] as string] as number);
    at = PART.lastIndex;
  }
  // Go counts nanoseconds in 64 bits.
  if (ns > 2 ** 63) throw new Error(`time: invalid duration ${quote(text)}`);
  if (at === rest.length && at > 0) return (sign === "-" ? -ns : ns) / 1e6;
  const missing = /^(\d+\.?\d*|\.\d+)([^\d.]*)/.exec(rest.slice(at));
  if (missing === null) throw new Error(`time: invalid duration ${quote(text)}`);
  if (missing[2] === "") throw new Error(`time: missing unit in duration ${quote(text)}`);
  throw new Error(`time: unknown unit ${quote(missing[2] as string)} in duration ${quote(text)}`);
}

/** Formats a duration as Go does: `2.345678ms`, `1m30s`, `0s`. */
export function formatDuration(ms: number): string {
  const ns = Math.round(Math.abs(ms) * 1e6);
  const sign = ms < 0 ? "-" : "";
  if (ns === 0) return "0s";
  if (ns < 1e3) return `${sign}${ns}ns`;
  if (ns < 1e6) return `${sign}${trimmed(ns / 1e3, 3)}µs`;
  if (ns < 1e9) return `${sign}${trimmed(ns / 1e6, 6)}ms`;
  const hours = Math.floor(ns / 3.6e12);
  const minutes = Math.floor((ns % 3.6e12) / 6e10);
  const seconds = `${trimmed((ns % 6e10) / 1e9, 9)}s`;
  if (hours > 0) return `${sign}${hours}h${minutes}m${seconds}`;
  return minutes > 0 ? `${sign}${minutes}m${seconds}` : `${sign}${seconds}`;
}

function trimmed(value: number, decimals: number): string {
  return String(Number(value.toFixed(decimals)));
}
