/**
 * Lists a large directory without blocking the event loop. `readdir` would block it while creating
 * the strings for all names.
 */
import { opendir } from "node:fs/promises";
import { setImmediate } from "node:timers/promises";

const SLICE_NAMES = 1_024;

/** Returns the sorted names in `directory`, yielding to the event loop as it reads and sorts. */
export async function listInSlices(directory: string): Promise<string[]> {
  const names: string[] = [];
  for await (const { name } of await opendir(directory, { bufferSize: SLICE_NAMES }))
    names.push(name);
  return sorted(names);
}

async function sorted(names: string[]): Promise<string[]> {
  if (names.length <= SLICE_NAMES) return names.sort();
  const half = names.length >> 1;
  const left = await sorted(names.slice(0, half));
  const right = await sorted(names.slice(half));
  for (let at = 0, taken = 0; at < names.length; at += 1) {
    const [a, b] = [left[taken], right[at - taken]];
    const isLeft = b === undefined || (a !== undefined && a < b);
    names[at] = (isLeft ? a : b) as string;
    if (isLeft) taken += 1;
    if (at % SLICE_NAMES === 0) await setImmediate();
  }
  return names;
}
