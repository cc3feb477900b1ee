/** Escapes text from users and other hosts, so that printing it cannot control the terminal. */

/** Control characters, line separators, and the marks that change the direction of text. */
const ACTIVE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/**
 * Escapes control characters, line separators and direction marks as `\uXXXX`, which yields a
 * single line. These are JSON's escapes, so a line of JSON still parses to the same value.
 */
export function printable(text: string): string {
  return text.replace(ACTIVE, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** As `printable`, but keeps line feeds. */
export function printableLines(text: string): string {
  return text.split("\n").map(printable).join("\n");
}

/** A copy of `value` with `change` applied to each string in its arrays and plain objects. */
export function mapStrings<T>(value: T, change: (text: string) => string): T {
  if (typeof value === "string") return change(value) as T;
  if (Array.isArray(value)) return value.map((one: unknown) => mapStrings(one, change)) as T;
  if (!value || Object.getPrototypeOf(value) !== Object.prototype) return value;
  const entries = Object.entries(value).map(([key, one]) => [key, mapStrings(one, change)]);
  return Object.fromEntries(entries) as T;
}
