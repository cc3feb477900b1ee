/**
 * Parses flag values as Go's flag package does. Each function returns undefined for invalid text.
 */
import { parseBool, parseDuration, parseGoDuration } from "#cli";
import { type Flag, isOwn } from "./flag-table.ts";
import { IGNORED_BY_ETCD } from "./flags/legacy.ts";
import type { FlagValues } from "./flags/spec.ts";

export type FlagValue = FlagValues[keyof FlagValues];

/**
 * Parses a flag's value. A flag that etcd also has accepts only etcd's syntax, so that the
 * configuration still works after a move back to etcd.
 */
export function readValue(flag: Flag, text: string): FlagValue | undefined {
  switch (flag.kind) {
    case "string":
      return text;
    case "bool":
      return readBool(text) ?? (IGNORED_BY_ETCD.includes(flag.name) ? true : undefined);
    case "int":
    case "uint": {
      const value = readInteger(flag.countsDays ? text.replace(/d$/, "") : text);
      return flag.kind === "uint" && (value ?? 0) < 0 ? undefined : value;
    }
    case "duration":
      return isOwn(flag) ? readLongDurationMs(text) : readDurationMs(text);
    case "list":
    case "urls":
      return readList(text);
  }
}

/** Parses a Go duration, such as "1h30m", "5s", "-1.5ms" or "0", into milliseconds. */
export function readDurationMs(text: string): number | undefined {
  return ifValid(parseGoDuration, text);
}

/** As readDurationMs, with the further units d, w and y. */
export function readLongDurationMs(text: string): number | undefined {
  return ifValid(parseDuration, text);
}

export function readBool(text: string): boolean | undefined {
  return ifValid(parseBool, text);
}

/** Returns undefined if `parse` throws. The caller reports the error with the flag's name. */
function ifValid<T>(parse: (text: string) => T, text: string): T | undefined {
  try {
    return parse(text);
  } catch {
    return undefined;
  }
}

/**
 * Reads an integer: decimal, or with the prefix 0x, 0o, 0b or 0 (octal); underscores may separate
 * digits. Unlike in Go, "09" is read as 9. A 64-bit value above the largest safe integer, which
 * operators use for "unlimited", is clamped to that integer.
 */
export function readInteger(text: string): number | undefined {
  const match = /^([+-]?)(0[xX][0-9a-fA-F_]+|0[oO][0-7_]+|0[bB][01_]+|\d[\d_]*)$/.exec(text);
  if (match === null) return undefined;
  const digits = (match[2] as string).replaceAll("_", "");
  const magnitude = Number(/^0[0-7]+$/.test(digits) ? `0o${digits}` : digits);
  if (Number.isNaN(magnitude) || magnitude > 2 ** 64) return undefined;
  const value = Math.min(magnitude, Number.MAX_SAFE_INTEGER);
  return match[1] === "-" ? -value : value;
}

/** Splits a comma-separated list, keeping the order and dropping empty and repeated items. */
export function readList(text: string): string[] {
  return [...new Set(text.split(",").map((part) => part.trim()))].filter((part) => part !== "");
}
