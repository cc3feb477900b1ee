/** Passes over the files of a location, which can be 100 000, without a long pause. */
import type { ObjectStore } from "#io";

/** A few milliseconds of parsing names. */
const SLICE_FILES = 500;

export async function forEachInSlices<T>(
  source: Pick<ObjectStore, "pause">,
  items: Iterable<T>,
  visit: (item: T) => unknown,
): Promise<void> {
  let count = 0;
  for (const item of items) {
    visit(item);
    if (++count % SLICE_FILES === 0) await source.pause?.();
  }
}
