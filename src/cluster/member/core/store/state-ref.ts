/** A reference to the member's replicated state, which a snapshot can replace at any time. */
import type { ConfState } from "#wire";
import type { LocalStore, StoreListener } from "./local-store.ts";

/**
 * Access to the current store. A snapshot can replace it, so read `current` at each use and do not
 * keep it across an `await`.
 */
export interface CurrentState<Part extends keyof LocalStore = keyof LocalStore> {
  readonly current: Pick<LocalStore, Part>;
}

export interface StateReplacement {
  readonly previous: LocalStore;
  /** The Raft configuration that belongs to the new state. */
  readonly confState: ConfState;
  /** Whether the member was quarantined, so that the data in `previous` may have been wrong. */
  readonly isRepair: boolean;
}

export class StateRef {
  #current: LocalStore;
  #storeListener: StoreListener | undefined;
  readonly #listeners: ((replacement: StateReplacement) => void)[] = [];

  constructor(initial: LocalStore) {
    this.#current = initial;
  }

  /** `listener` receives the events of the current store and of every store that replaces it. */
  listen(listener: StoreListener): void {
    this.#storeListener = listener;
    this.#current.listen(listener);
  }

  get current(): LocalStore {
    return this.#current;
  }

  /** Listeners run in the order in which they were added. */
  onReplaced(listener: (replacement: StateReplacement) => void): void {
    this.#listeners.push(listener);
  }

  /** Makes `next` the current store. The caller closes the old one once its reads have ended. */
  replace(next: LocalStore, confState: ConfState, isRepair: boolean): void {
    const previous = this.#current;
    this.#current = next;
    if (this.#storeListener !== undefined) next.listen(this.#storeListener);
    for (const listener of this.#listeners) listener({ previous, confState, isRepair });
  }
}
