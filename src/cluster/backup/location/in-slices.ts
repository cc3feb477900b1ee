/**
 * Iterates over a location's files, of which there can be 100 000, without blocking the event loop.
 */
import type { ObjectStore } from "#io";

/** Files to visit between two pauses. Parsing this many names takes a few milliseconds. */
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
