/** Pauses live or catch-up delivery while the store prefetches the records that it needs next. */
import type { Wait } from "#base";
import type { KeyAt } from "#mvcc";
import { type ChangeRef, refsOf } from "./events.ts";
import type { GroupIndex } from "./group-index.ts";
import type { WatchedStore } from "./types.ts";

export class DiskWaits {
  isWaiting = false;
  readonly #store: WatchedStore;
  readonly #index: GroupIndex;
  readonly #onReady: () => void;

  constructor(store: WatchedStore, index: GroupIndex, onReady: () => void) {
    this.#store = store;
    this.#index = index;
    this.#onReady = onReady;
  }

  /** Prefetches the prev_kv of these changes. Returns whether delivery must wait. */
  forPrevious(refs: readonly ChangeRef[]): boolean {
    return this.#waitFor(this.#previous(refs));
  }

  /**
   * Prefetches a slice of history, and then the previous values (prev_kv) of its changes. If `sub`
   * is undefined, the slice consists of whole revisions. Returns whether delivery must wait.
   */
  forHistory(main: number, sub: number | undefined, maxChanges: number): boolean {
    const store = this.#store;
    const previous = (): Wait => {
      if (!store.isCold) return undefined;
      const slice =
        sub === undefined
          ? store.changesFrom(main, maxChanges)
          : store.changesWithin(main, sub, maxChanges);
      return typeof slice === "string" ? undefined : this.#previous(refsOf(slice));
    };
    const scan = store.prefetchChanges(main, sub ?? 0, maxChanges);
    return this.#waitFor(scan === undefined ? previous() : scan.then(previous));
  }

  #previous(refs: readonly ChangeRef[]): Wait {
    const keys: KeyAt[] = [];
    for (const ref of refs) {
      const { key } = ref.change;
      let isWanted = false;
      this.#index.visit(key, (group) => {
        isWanted ||= group.shape.hasPrevKv && group.sees(ref);
      });
      if (isWanted) keys.push({ key, revision: ref.revision - 1 });
    }
    return keys.length === 0 ? undefined : this.#store.prefetchKeys(keys);
  }

  #waitFor(wait: Wait): boolean {
    if (wait === undefined) return false;
    this.isWaiting = true;
    const resume = (): void => {
      this.isWaiting = false;
      this.#onReady();
    };
    // Resume even if the prefetch failed: delivery repeats the read and reports the error.
    wait.then(resume, resume);
    return true;
  }
}
