import type { Sliced, WorkBudget } from "./slices.ts";

/** The cost of a comparison, in the units of a WorkBudget. */
const COMPARE_UNITS = 1 / 16;

/**
 * Sorts in place and in slices, and keeps the order of equal items. Runs that are already in order
 * are not merged, so sorted input takes linear time.
 */
export function* mergeSort(
  items: Int32Array,
  isBefore: (a: number, b: number) => boolean,
  budget: WorkBudget,
): Sliced<void> {
  const left = new Int32Array(items.length);
  for (let width = 1; width < items.length; width *= 2) {
    for (let lo = 0; lo + width < items.length; lo += 2 * width) {
      if (budget.spend(COMPARE_UNITS)) yield;
      const middle = lo + width;
      if (!isBefore(items[middle] as number, items[middle - 1] as number)) continue;
      const hi = Math.min(middle + width, items.length);
      for (let at = 0; at < width; at += 1) left[at] = items[lo + at] as number;
      for (let from = 0, right = middle, to = lo; from < width; to += 1) {
        const isRight = right < hi && isBefore(items[right] as number, left[from] as number);
        items[to] = (isRight ? items[right++] : left[from++]) as number;
        if (budget.spend(COMPARE_UNITS)) yield;
      }
    }
  }
}
