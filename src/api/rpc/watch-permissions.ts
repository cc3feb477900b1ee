/** Remembers who opened each watch of a stream, to find those that a permission change ends. */
import type { AuthReader } from "#auth";
import type { Key } from "#base";
import type { WatchId } from "#wire";

export interface WatchedKeys {
  /** The user who opened the watch; empty if authentication was off then. */
  readonly username: string;
  readonly key: Key;
  readonly rangeEnd: Key;
}

export class WatchPermissions {
  readonly #watches = new Map<WatchId, WatchedKeys>();

  add(id: WatchId, watched: WatchedKeys): void {
    this.#watches.set(id, watched);
  }

  /** Returns what was added for the watch. */
  delete(id: WatchId): WatchedKeys | undefined {
    const watched = this.#watches.get(id);
    this.#watches.delete(id);
    return watched;
  }

  /** Whether authentication is on, and a watch is from a time when it was off. */
  predatesAuth(store: AuthReader): boolean {
    return store.isEnabled && [...this.#watches.values()].some(({ username }) => username === "");
  }

  /** The watches whose user was deleted or lost permission. An expired token ends no watch. */
  denied(store: AuthReader): WatchId[] {
    if (!store.isEnabled) return [];
    const ids: WatchId[] = [];
    for (const [id, { username, key, rangeEnd }] of this.#watches) {
      if (!store.may(username, "read", key, rangeEnd)) ids.push(id);
    }
    return ids;
  }
}
