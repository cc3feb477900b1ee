/**
 * Chooses the prefix under which a key is counted. The aim is that all keys of one kind,
 * such as Kubernetes pods, share one row in a report.
 */
import type { Key } from "./latin1.ts";

/** Key prefixes and client names are truncated to this many characters. */
export const NAME_LENGTH_MAX = 128;
/**
 * A key's path segment with this many digits is treated as an ID. IDs are left out of prefixes,
 * because there may be millions of them.
 */
const ID_DIGITS = 4;
const SLASH = 0x2f;
const DOT = 0x2e;

/**
 * The length of the prefix that consists of a key's first two directories, stopping before a
 * directory that looks like an ID. If the second directory contains a dot, the third is included,
 * because Kubernetes stores a custom resource under its API group and kind.
 */
export function prefixLength(key: Key): number {
  const length = Math.min(key.length, NAME_LENGTH_MAX);
  let end = key.charCodeAt(0) === SLASH ? 1 : 0;
  let directories = 0;
  let digits = 0;
  let hasDot = false;
  for (let at = end; at < length; at += 1) {
    const code = key.charCodeAt(at);
    if (code > 0x39) continue;
    if (code === SLASH) {
      end = at + 1;
      directories += 1;
      if (directories >= 3 || (directories === 2 && !hasDot)) break;
      digits = 0;
      hasDot = false;
    } else if (code === DOT) hasDot = true;
    else if (code >= 0x30) digits += 1;
    if (code < 0x20 || digits === ID_DIGITS) break;
  }
  return end > 0 ? end : flatPrefixLength(key, length);
}

/**
 * The prefix length of a key without directories: its leading letters and the separator after them,
 * or 1 if it does not start with a letter.
 */
function flatPrefixLength(key: Key, length: number): number {
  let at = 0;
  while (at < length && isLetter(key.charCodeAt(at))) at += 1;
  if (at === 0) return 1;
  return at < length && ":-_.|#".includes(key.charAt(at)) ? at + 1 : at;
}

function isLetter(code: number): boolean {
  const lower = code | 0x20;
  return lower >= 0x61 && lower <= 0x7a;
}
