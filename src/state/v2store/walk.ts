/**
 * Walks a subtree of v2 keys. It yields periodically, so that a large tree does not block the event
 * loop, and it does not recurse, so that a deep tree cannot overflow the stack.
 */
import { mergeSort, type Sliced, type WorkBudget } from "#base";
import type { V2Entry } from "./tree.ts";

/** The cost of visiting a node, relative to deleting a node. */
const VISIT_UNITS = 1 / 8;

export interface WalkOptions {
  /** How many levels below the starting entry are visited. */
  readonly depth: number;
  readonly sorted: boolean;
  /** Whether names that start with "_" are included. */
  readonly hidden: boolean;
  /** Returns a directory's children in a new array. Defaults to `currentChildren`. */
  readonly childrenOf?: (directory: V2Entry) => V2Entry[];
  /** Children for which this is false are left out, with their descendants. */
  readonly includes?: (entry: V2Entry) => boolean;
}

/** The whole subtree, in an order that is the same on every member. */
export const EVERYTHING: WalkOptions = {
  depth: Number.POSITIVE_INFINITY,
  sorted: true,
  hidden: true,
};

/** `top` and the entries below it, depth first. */
export function* walk(top: V2Entry, options: WalkOptions, budget: WorkBudget): Sliced<V2Entry[]> {
  const { depth, sorted, hidden, childrenOf = currentChildren, includes } = options;
  const found: V2Entry[] = [];
  const levels = [[top].values()];
  for (let level = levels.at(-1); level !== undefined; level = levels.at(-1)) {
    const entry = level.next().value;
    if (entry === undefined) {
      levels.pop();
      continue;
    }
    if (budget.spend(VISIT_UNITS)) yield;
    const isHidden = !hidden && entry.name.startsWith("_");
    if (entry !== top && (isHidden || includes?.(entry) === false)) continue;
    found.push(entry);
    if (entry.children === undefined || levels.length > depth) continue;
    const children = childrenOf(entry);
    levels.push((sorted ? yield* sortByName(children, budget) : children).values());
  }
  return found;
}

/** Copies a directory's child list without yielding, which is cheap: it copies only pointers. */
export function currentChildren({ children }: V2Entry): V2Entry[] {
  return children === undefined ? [] : Array.from(children.values());
}

function* sortByName(entries: readonly V2Entry[], budget: WorkBudget): Sliced<V2Entry[]> {
  const order = new Int32Array(entries.length).map((_, at) => at);
  const nameAt = (at: number): string => (entries[at] as V2Entry).name;
  yield* mergeSort(order, (a, b) => nameAt(a) < nameAt(b), budget);
  return entries.map((_, at) => entries[order[at] as number] as V2Entry);
}
