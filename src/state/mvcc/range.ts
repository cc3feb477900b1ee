import type { Key } from "#base";
import type { RangeQuery } from "./types.ts";

/** The keys in [lo, hi), with no upper bound if `hi` is undefined, or only `lo` if `isPoint`. */
export interface KeyInterval {
  readonly lo: Key;
  readonly hi: Key | undefined;
  readonly isPoint: boolean;
}

/** Converts a request's range to an interval: one key, all keys from `key`, or bounded (KV-01). */
export function spanOf(key: Key, rangeEnd: Key): KeyInterval {
  if (rangeEnd === "") return { lo: key, hi: undefined, isPoint: true };
  return { lo: key, hi: rangeEnd === "\0" ? undefined : rangeEnd, isPoint: false };
}

export function isEmptySpan(span: KeyInterval): boolean {
  return span.hi !== undefined && span.hi <= span.lo;
}

export type QueryRefusal = "compacted" | "future";

/**
 * Returns why the query's revision cannot be read (compacted or in the future), or undefined if it
 * can. The compact revision itself can still be read (KV-03).
 */
export function refusalOf(
  query: RangeQuery,
  currentRevision: number,
  compactRevision: number,
): QueryRefusal | undefined {
  if (query.revision <= 0) return undefined;
  if (query.revision > currentRevision) return "future";
  if (query.revision < compactRevision) return "compacted";
  return undefined;
}
