/**
 * Compares an old copy of the data with a new copy, and decides which side changed each key since
 * the two forked.
 *
 * The revision of the fork has to be estimated, because a disaster recovery compacts the new side's
 * history and does not record that revision. The newest write that both sides hold gives a lower
 * bound.
 */
import type { Key } from "#base";
import type { Store } from "#mvcc";
import { bytesOfItem, joinPairs, type Pair, type UndoRange, type Spool } from "#undo";
import { decodeKeyValue, type KeyValue } from "#wire";
import { pairsOf } from "./local-state.ts";

/** Which side changed a key: only the old side ("lost"), only the new side ("later"), or both. */
export type ChangedSide = "lost" | "later" | "both";

/** A key whose value or lease differs. `old` or `now` is undefined if that side lacks the key. */
export interface Difference {
  readonly key: Key;
  readonly old: KeyValue | undefined;
  readonly now: Pair | undefined;
}

export interface Comparison {
  /**
   * The keys that differ, in key order. They can be iterated until the `Spool` that was passed to
   * `compare` is closed.
   */
  readonly differences: Iterable<Difference>;
  /** Both sides have the same history at least up to this revision. */
  readonly sharedRevision: number;
  /** The lowest revision at which the two sides are seen to have different writes, or Infinity. */
  readonly forkedRevision: number;
}

export async function compare(
  store: Store,
  newPairs: AsyncIterable<Pair> | Iterable<Pair>,
  span: UndoRange,
  spool: Spool,
): Promise<Comparison> {
  let sharedRevision = 0;
  let forkedRevision = Infinity;
  async function* find(): AsyncGenerator<Difference> {
    for await (const { key, earlier: old, now } of joinPairs(pairsOf(store, span), newPairs)) {
      if (now !== undefined && now.modRevision > sharedRevision && hasHad(store, now)) {
        sharedRevision = now.modRevision;
      }
      if (isSame(old, now)) continue;
      if (now !== undefined && now.modRevision > store.compactRevision && !hasHad(store, now)) {
        forkedRevision = Math.min(forkedRevision, now.modRevision);
      }
      yield { key, old, now };
    }
  }
  const differences = await spool.store(find(), bytesOf);
  return { differences, sharedRevision, forkedRevision };
}

/** Decides which side changed the key after `since`, the last revision that both sides share. */
export function verdictOf({ old, now }: Difference, since: number): ChangedSide {
  // If one side lacks a key that existed at `since`, that side changed the key by deleting it.
  const isChanged = (own: Pair | undefined, other: Pair | undefined): boolean =>
    own === undefined ? (other?.createRevision ?? 0) <= since : own.modRevision > since;
  const [isOldChanged, isNewChanged] = [isChanged(old, now), isChanged(now, old)];
  if (isOldChanged === isNewChanged) return "both";
  return isOldChanged ? "lost" : "later";
}

/** Whether the store's history has exactly this write. */
function hasHad(store: Store, pair: Pair): boolean {
  if (pair.modRevision > store.currentRevision) return false;
  const record = store.get(pair.key, Math.max(pair.modRevision, store.compactRevision));
  const own = record && decodeKeyValue(record);
  return own?.modRevision === pair.modRevision && isSame(own, pair);
}

function isSame(a: Pair | undefined, b: Pair | undefined): boolean {
  return a !== undefined && b !== undefined && a.lease === b.lease && a.value.equals(b.value);
}

function bytesOf({ old, now }: Difference): number {
  return (old === undefined ? 0 : bytesOfItem(old)) + (now === undefined ? 0 : bytesOfItem(now));
}
