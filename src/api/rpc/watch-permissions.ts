/** Records who opened each watch of a stream, to cancel the watches that lose permission. */
import type { AuthReader } from "#auth";
import { assert, type Key } from "#base";
import type { WatchId } from "#wire";

export interface Watcher {
  /** The user who opened the watch; empty if authentication was off then. */
  readonly username: string;
  /**
   * The auth revision at which the watch was authorized, possibly by a peer. An auth store that has
   * not reached this revision must not cancel the watch.
   */
  readonly authRevision: number;
}

export interface WatchedKeys {
  readonly key: Key;
  readonly rangeEnd: Key;
}

type Watched = Watcher & WatchedKeys;

export class WatchPermissions {
  readonly #watches = new Map<WatchId, Watched>();

  add(id: WatchId, watched: Watched): void {
    this.#watches.set(id, watched);
  }

  watcherOf(id: WatchId): Watcher {
    const watched = this.#watches.get(id);
    assert(watched !== undefined, "every open watch has its user");
    return { username: watched.username, authRevision: watched.authRevision };
  }

  /** Removes the watch's record, and returns it. */
  delete(id: WatchId): WatchedKeys | undefined {
    const watched = this.#watches.get(id);
    this.#watches.delete(id);
    return watched;
  }

  /** Returns the watches whose user was deleted or lost permission. Token expiry is ignored. */
  denied(store: AuthReader): WatchId[] {
    if (!store.isEnabled) return [];
    return [...this.#watches].filter(([, watched]) => isDenied(watched, store)).map(([id]) => id);
  }
}

export function isDenied(
  { username, authRevision, key, rangeEnd }: Watched,
  store: AuthReader,
): boolean {
  if (!store.isEnabled || store.revision < authRevision) return false;
  return username === "" || !store.may(username, "read", key, rangeEnd);
}
