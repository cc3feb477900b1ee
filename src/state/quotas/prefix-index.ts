import type { Key } from "#base";
import type { PrefixQuota } from "./types.ts";

const NONE: readonly PrefixQuota[] = [];

/** Finds the quotas that cover a key, by binary search and without allocating. */
export class PrefixIndex {
  /** Sorted by prefix. */
  readonly quotas: readonly PrefixQuota[];
  /** For each quota: itself and the quotas that enclose it, innermost first. */
  readonly #chains: (readonly PrefixQuota[])[] = [];
  /** For each quota, the position in `quotas` of the nearest enclosing quota, or -1. */
  readonly #parents: number[] = [];

  constructor(quotas: readonly PrefixQuota[]) {
    this.quotas = quotas.toSorted((a, b) => (a.spec.prefix < b.spec.prefix ? -1 : 1));
    for (const [at, quota] of this.quotas.entries()) {
      const parent = this.#innermost(at - 1, quota.spec.prefix);
      this.#parents.push(parent);
      this.#chains.push([quota, ...(this.#chains[parent] ?? NONE)]);
    }
  }

  /** The quotas whose prefix `key` starts with, innermost first. */
  covering(key: Key): readonly PrefixQuota[] {
    let lo = 0;
    let hi = this.quotas.length;
    while (lo < hi) {
      const middle = (lo + hi) >>> 1;
      if (this.#prefixAt(middle) <= key) lo = middle + 1;
      else hi = middle;
    }
    const at = this.#innermost(lo - 1, key);
    return at === -1 ? NONE : (this.#chains[at] as readonly PrefixQuota[]);
  }

  /** The quota for exactly this prefix. */
  get(prefix: Key): PrefixQuota | undefined {
    const [innermost] = this.covering(prefix);
    return innermost?.spec.prefix === prefix ? innermost : undefined;
  }

  /**
   * Finds the innermost quota that covers `key`, or -1. `last` is the last quota that sorts at or
   * before `key`. Any covering quota is `last` or encloses it, so following parents is enough.
   */
  #innermost(last: number, key: Key): number {
    let at = last;
    while (at !== -1 && !key.startsWith(this.#prefixAt(at))) at = this.#parents[at] as number;
    return at;
  }

  #prefixAt(at: number): Key {
    return (this.quotas[at] as PrefixQuota).spec.prefix;
  }
}
