/** Sorts the keys of a lease, because revoking a lease must delete its keys in key order. */
import type { Sliced, WorkBudget } from "#base";
import type { KeySlots } from "./key-slots.ts";

/** The cost of visiting or comparing a key, relative to deleting a key. */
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
  yield* mergeSort(sorted, slots, budget);
  return sorted;
}

/**
 * Sorts slots by key with a bottom-up merge sort. Skips merging runs that are already in order.
 * That is common, because loading a checkpoint of the index attaches keys to their leases in key
 * order.
 */
function* mergeSort(items: Int32Array, slots: KeySlots, budget: WorkBudget): Sliced<void> {
  const isBefore = (a: number | undefined, b: number | undefined): boolean =>
    slots.compareSlots(a as number, b as number) < 0;
  const left = new Int32Array(items.length);
  for (let width = 1; width < items.length; width *= 2) {
    for (let lo = 0; lo + width < items.length; lo += 2 * width) {
      if (budget.spend(VISIT_UNITS)) yield;
      const middle = lo + width;
      if (isBefore(items[middle - 1], items[middle])) continue;
      const hi = Math.min(middle + width, items.length);
      left.set(items.subarray(lo, middle));
      for (let from = 0, right = middle, to = lo; from < width; to += 1) {
        const isRight = right < hi && isBefore(items[right], left[from]);
        items[to] = (isRight ? items[right++] : left[from++]) as number;
        if (budget.spend(VISIT_UNITS)) yield;
      }
    }
  }
}
