/**
 * Helpers that format keys, names and IDs as audit log fields. Callers pick each field explicitly
 * instead of logging a whole request, so that stored values and passwords never reach the log.
 */
import { bytesFromLatin1, type Key } from "#base";

/** Some of the fields of an audit log line. Undefined fields are left out. */
export type AuditLineFields = Readonly<Record<string, unknown>>;

/** The longest name, address or error in an audit log line, in characters. */
const TEXT_MAX = 256;
const PRINTABLE_ASCII = /^[ -~]*$/;
const UNPRINTABLE = /[\p{Cc}\u2028\u2029]/u;

/**
 * Encodes a key losslessly as an audit field: as text under `name` if it is printable UTF-8, and
 * otherwise as base64 under `<name>Base64`.
 */
export function keyField(name: string, key: Key): AuditLineFields {
  // A range that ends at "\0" is open-ended, which is common enough to be kept readable.
  if (PRINTABLE_ASCII.test(key) || key === "\0") return { [name]: key };
  const bytes = bytesFromLatin1(key);
  const text = bytes.toString();
  const isText = !UNPRINTABLE.test(text) && Buffer.from(text).equals(bytes);
  return isText ? { [name]: text } : { [`${name}Base64`]: bytes.toString("base64") };
}

/** The fields for a key or range. Keys longer than `bytesMax` are cut and marked `truncated`. */
export function rangeFields(
  key: Key,
  rangeEnd: Key,
  bytesMax = Number.POSITIVE_INFINITY,
): AuditLineFields {
  return {
    ...keyField("key", key.slice(0, bytesMax)),
    ...(rangeEnd === "" ? undefined : keyField("rangeEnd", rangeEnd.slice(0, bytesMax))),
    truncated: Math.max(key.length, rangeEnd.length) > bytesMax || undefined,
  };
}

/** Text from a client, cut to a bounded length. Undefined if it is empty. */
export function clip(text: string | undefined): string | undefined {
  if (text === undefined || text === "") return undefined;
  return text.length > TEXT_MAX ? `${text.slice(0, TEXT_MAX).toWellFormed()}...` : text;
}

/** Formats a member or lease ID in hex, as `ctl` does. Returns undefined for 0. */
export function idText(id: bigint): string | undefined {
  return id === 0n ? undefined : id.toString(16);
}
