/**
 * Lists a v2 directory as it was when the listing began. A large listing yields to the event loop,
 * and writes may be applied meanwhile. The store therefore tells each open listing about every node
 * that it replaces or removes, and the listing keeps the old version.
 */
import type { Sliced, WorkBudget } from "#base";
import type { V2Entry } from "./tree.ts";
import type { V2Node } from "./types.ts";
import { currentChildren, walk } from "./walk.ts";

const NODE_UNITS = 1 / 16;

export class V2Listing {
  readonly #index: number;
  readonly #replaced = new Map<V2Entry, V2Node>();
  /** Removed entries, by their former parent. A removed entry keeps its own children. */
  readonly #removed = new Map<V2Entry | undefined, V2Entry[]>();

  /** `index` is the store's current index. */
  constructor(index: number) {
    this.#index = index;
  }

  /** Call before an entry is updated, so that the listing keeps its old contents. */
  updating(entry: V2Entry): void {
    if (!this.#replaced.has(entry)) this.#replaced.set(entry, entry.node);
  }

  removing(entry: V2Entry): void {
    const siblings = this.#removed.get(entry.parent) ?? [];
    siblings.push(entry);
    this.#removed.set(entry.parent, siblings);
  }

  *nodes(
    top: V2Entry,
    { recursive, sorted }: { recursive: boolean; sorted: boolean },
    budget: WorkBudget,
  ): Sliced<V2Node[]> {
    const options = {
      depth: recursive ? Number.POSITIVE_INFINITY : 1,
      sorted,
      hidden: false,
      childrenOf: (directory: V2Entry) => {
        const removed = this.#removed.get(directory);
        return removed ? currentChildren(directory).concat(removed) : currentChildren(directory);
      },
      includes: ({ node }: V2Entry) => node.createdIndex <= this.#index,
    };
    const nodes: V2Node[] = [];
    for (const entry of yield* walk(top, options, budget)) {
      nodes.push(this.#replaced.get(entry) ?? entry.node);
      if (budget.spend(NODE_UNITS)) yield;
    }
    return nodes;
  }
}
