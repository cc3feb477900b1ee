/** Flag types that cli/ does not provide. Each reader throws FlagError for an invalid value. */
import { type Flags, type FlagSpec, invalidFlag, parseDuration, pathFlag, textFlag } from "#cli";

export const DATA_DIR_FLAG: FlagSpec = {
  ...pathFlag("data-dir", "", "data directory of a stopped member"),
  isRequired: true,
};

/** Declares a flag that takes a non-negative decimal integer. Read it with `readDecimal`. */
export function decimalFlag(name: string, help: string): FlagSpec {
  return { ...textFlag(name, "", help), valueName: "number" };
}

/** Reads a flag as a non-negative integer. Returns 0 if the flag is not given. */
export function readDecimal(flags: Flags, name: string): number {
  const text = flags.isGiven(name) ? flags.text(name) : "0";
  const value = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
  if (Number.isSafeInteger(value)) return value;
  throw invalidFlag(name, text, "a non-negative integer");
}

const TIME = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)((?:\.\d{1,9})?(?:Z|[+-]\d\d:\d\d))$/;
const TIME_FORMS = 'a time such as 2026-11-21T15:04:05Z, with its time zone, or "10m ago"';

/**
 * Reads a flag as a time, in milliseconds since the Unix epoch. Accepts RFC 3339 with a time zone,
 * or a relative time such as `10m ago`.
 */
export function readTime(flags: Flags, name: string, nowMs: number): number {
  const text = flags.text(name);
  const ago = /^(\d\S*) +ago$/.exec(text)?.[1];
  if (ago !== undefined) {
    try {
      return Math.floor(nowMs - parseDuration(ago));
    } catch {
      throw invalidFlag(name, text, TIME_FORMS);
    }
  }
  const [, date, time, rest] = TIME.exec(text.toUpperCase()) ?? [];
  if (date === undefined) throw invalidFlag(name, text, TIME_FORMS);
  const timeMs = Date.parse(`${date}T${time}${rest}`);
  // Reject dates that do not exist. Date.parse would turn February 30 into a day in March.
  const exists =
    !Number.isNaN(timeMs) && new Date(`${date}T${time}Z`).toISOString().startsWith(date);
  if (exists) return timeMs;
  throw invalidFlag(name, text, "a date and time that exist");
}
