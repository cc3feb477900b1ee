import type { Key } from "#base";
import type { Store } from "#mvcc";
import type { PrefixIndex } from "./prefix-index.ts";
import type { PrefixQuota, Usage } from "./types.ts";

/** Sums up how writes change the usage of each prefix quota. It changes no quota itself. */
export class Tally {
  readonly changes = new Map<PrefixQuota, Usage>();
  readonly #index: PrefixIndex;
  readonly #store: Store;

  constructor(index: PrefixIndex, store: Store) {
    this.#index = index;
    this.#store = store;
  }

  /**
   * Adds one write's effect on usage. Call before the write is made. `valueBytes` is undefined for
   * a delete.
   */
  beforeWrite(key: Key, valueBytes: number | undefined): void {
    const quotas = this.#index.covering(key);
    if (quotas.length === 0) return;
    const old = this.#store.valueBytes(key);
    const keys = Number(valueBytes !== undefined) - Number(old !== undefined);
    const bytes = keys * key.length + (valueBytes ?? 0) - (old ?? 0);
    for (const quota of quotas) {
      // Skip a key that the quota's initial count has not reached. That count will include it.
      if (quota.uncountedFrom !== undefined && key >= quota.uncountedFrom) continue;
      const change = this.changes.get(quota);
      if (change === undefined) this.changes.set(quota, { bytes, keys });
      else {
        change.bytes += bytes;
        change.keys += keys;
      }
    }
  }
}
