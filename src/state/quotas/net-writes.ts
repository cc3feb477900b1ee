/** Computes the net effect of one entry's writes, before any of them is executed. */
import { type Key, type Sliced, waitFor, type WorkBudget } from "#base";
import type { Store } from "#mvcc";
import type { RequestOp } from "#wire";
import {
  disjointWithin,
  keysIn,
  prefetchKeys,
  type QuotaSpan,
  spanOfPrefix,
  spanOfRange,
} from "./spans.ts";
import type { Usage } from "./types.ts";

/** The cost of comparing a key with a range, relative to deleting a key. */
const COMPARE_UNITS = 1 / 64;

export interface NetWrites {
  /** The final value length of each key that is put and not deleted afterwards. */
  readonly puts: ReadonlyMap<Key, number>;
  readonly deletes: readonly QuotaSpan[];
}

/**
 * Reduces `operations`, given in execution order, to their net puts and deletes. Request validation
 * lets some transactions write a key twice; the last write of each key then wins.
 */
export function* netWritesOf(
  operations: readonly RequestOp[],
  store: Store,
  budget: WorkBudget,
): Sliced<NetWrites> {
  const puts = new Map<Key, number>();
  const deletes: QuotaSpan[] = [];
  for (const operation of operations) {
    let compared = 0;
    if (operation.kind === "put") {
      const { key, value, ignoreValue } = operation.put;
      const isKept = ignoreValue && !deletes.some((span) => contains(span, key));
      const stored = isKept ? store.valueBytes(key) : undefined;
      puts.set(key, (ignoreValue ? (puts.get(key) ?? stored) : undefined) ?? value.length);
      if (ignoreValue) compared = deletes.length;
    } else if (operation.kind === "deleteRange") {
      const span = spanOfRange(operation.deleteRange.key, operation.deleteRange.rangeEnd);
      deletes.push(span);
      compared = puts.size;
      for (const key of puts.keys()) if (contains(span, key)) puts.delete(key);
    }
    if (budget.spend(compared * COMPARE_UNITS)) yield;
  }
  return { puts, deletes };
}

function contains({ lo, hi }: QuotaSpan, key: Key): boolean {
  return lo <= key && key < hi;
}

/** The bytes and keys that the deletes free under a prefix, excluding keys that are put again. */
export function* freedUnder(
  prefix: Key,
  { puts, deletes }: NetWrites,
  store: Store,
  budget: WorkBudget,
): Sliced<Usage> {
  const freed = { bytes: 0, keys: 0 };
  for (const { lo, hi } of disjointWithin(deletes, spanOfPrefix(prefix))) {
    for (let from = lo; ;) {
      const limit = budget.left;
      const keys = keysIn(store, { lo: from, hi }, limit);
      yield* waitFor(prefetchKeys(store, keys));
      for (const key of keys) {
        if (puts.has(key)) continue;
        freed.bytes += key.length + (store.valueBytes(key) as number);
        freed.keys += 1;
      }
      if (budget.spend(Math.max(1, keys.length))) yield;
      if (keys.length < limit) break;
      from = `${keys.at(-1)}\0`;
    }
  }
  return freed;
}
