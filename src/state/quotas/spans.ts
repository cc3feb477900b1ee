/** Ranges of keys, and reading the keys in them page by page. */
import type { Key, Wait } from "#base";
import type { Store } from "#mvcc";
import { firstKeyOf } from "./rows.ts";

/** The keys from `lo` up to, but not including, `hi`. */
export interface QuotaSpan {
  readonly lo: Key;
  readonly hi: Key;
}

/** Sorts after every key, since keys are one-byte strings. */
const NO_END = "\u0100";

export function spanOfRange(key: Key, rangeEnd: Key): QuotaSpan {
  if (rangeEnd === "") return { lo: key, hi: `${key}\0` };
  return { lo: key, hi: rangeEnd === "\0" ? NO_END : rangeEnd };
}

export function spanOfPrefix(prefix: Key): QuotaSpan {
  let last = prefix.length - 1;
  while (prefix[last] === "\xff") last -= 1;
  const lo = firstKeyOf(prefix);
  if (last === -1) return { lo, hi: NO_END };
  return { lo, hi: prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1) };
}

/** The parts of `spans` that lie in `bounds`, in order and without overlaps. */
export function disjointWithin(spans: readonly QuotaSpan[], bounds: QuotaSpan): QuotaSpan[] {
  const parts: QuotaSpan[] = [];
  let from = bounds.lo;
  for (const span of spans.toSorted((a, b) => Number(a.lo > b.lo) - Number(a.lo < b.lo))) {
    const lo = span.lo > from ? span.lo : from;
    const hi = span.hi < bounds.hi ? span.hi : bounds.hi;
    if (lo >= hi) continue;
    parts.push({ lo, hi });
    from = hi;
  }
  return parts;
}

/** The end of a span in the form of a request's `range_end`. */
export function rangeEndOf({ hi }: QuotaSpan): Key {
  return hi === NO_END ? "\0" : hi;
}

/** The first `limit` live keys of a span. Reads the key index only. */
export function keysIn(store: Store, span: QuotaSpan, limit: number): Key[] {
  const rangeEnd = rangeEndOf(span);
  const query = { key: span.lo, rangeEnd, revision: 0, limit, countOnly: false, keysOnly: false };
  return store.locate(query).map(({ key }) => key);
}

/** Prefetches the records that `valueBytes` reads for these keys. */
export function prefetchKeys(store: Store, keys: readonly Key[]): Wait {
  return store.isCold ? store.prefetchKeys(keys.map((key) => ({ key, revision: 0 }))) : undefined;
}
