/** Sorts the keys of a lease, because revoking a lease must delete its keys in key order. */
import { mergeSort, type Sliced, type WorkBudget } from "#base";
import type { KeySlots } from "./key-slots.ts";

/** The cost of visiting a key, relative to deleting a key. */
const VISIT_UNITS = 1 / 16;

/**
 * Returns the index slots of a lease's keys, sorted by key. A lease can have very many keys, so the
 * sort yields periodically and uses memory outside the V8 heap. No key may be written or compacted
 * until it is done.
 */
export function* sortedSlotsOf(
  slots: KeySlots,
  lease: bigint,
  budget: WorkBudget,
): Sliced<Int32Array> {
  let count = 0;
  for (const _ of slots.leases.slotsOf(lease)) {
    count += 1;
    if (budget.spend(VISIT_UNITS)) yield;
  }
  const sorted = new Int32Array(count);
  let at = 0;
  for (const slot of slots.leases.slotsOf(lease)) {
    sorted[at++] = slot;
    if (budget.spend(VISIT_UNITS)) yield;
  }
  yield* mergeSort(sorted, (a, b) => slots.compareSlots(a, b) < 0, budget);
  return sorted;
}
