/** Flag types that cli/ does not provide. Each reader throws FlagError for an invalid value. */
import { FlagError, type Flags, type FlagSpec, pathFlag, textFlag } from "#cli";

export const DATA_DIR_FLAG: FlagSpec = {
  ...pathFlag("data-dir", "", "data directory of a stopped member"),
  isRequired: true,
};

/** A non-negative decimal number; read it with readDecimal. */
export function decimalFlag(name: string, help: string): FlagSpec {
  return { ...textFlag(name, "", help), valueName: "number" };
}

/** Reads a flag as a non-negative integer. Returns 0 if the flag is not given. */
export function readDecimal(flags: Flags, name: string): number {
  const text = flags.isGiven(name) ? flags.text(name) : "0";
  const value = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
  if (Number.isSafeInteger(value)) return value;
  throw invalid(name, text, "a non-negative integer");
}

/** RFC 3339 with a time zone, in milliseconds since the epoch. */
export function readTime(flags: Flags, name: string): number {
  const text = flags.text(name);
  const isTime = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,9})?(Z|[+-]\d\d:\d\d)$/.test(text);
  const timeMs = isTime ? Date.parse(text) : Number.NaN;
  if (!Number.isNaN(timeMs)) return timeMs;
  throw invalid(name, text, "a time such as 2026-11-21T15:04:05Z");
}

function invalid(name: string, text: string, expected: string): FlagError {
  return new FlagError(`invalid argument "${text}" for "--${name}" flag: expected ${expected}`);
}
