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
  /** The user's password hash at that revision. Holdfast 0.8.0 does not send it. */
  readonly passwordHash?: string | undefined;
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
    const { username, authRevision, passwordHash } = watched;
    return { username, authRevision, passwordHash };
  }

  /** Removes the watch's record, and returns it. */
  delete(id: WatchId): WatchedKeys | undefined {
    const watched = this.#watches.get(id);
    this.#watches.delete(id);
    return watched;
  }

  /**
   * Returns the watches whose user was deleted, lost permission or has a new password. Token expiry
   * is ignored, because a quiet watch outlasts every token.
   */
  denied(store: AuthReader): WatchId[] {
    if (!store.isEnabled) return [];
    return [...this.#watches].filter(([, watched]) => isDenied(watched, store)).map(([id]) => id);
  }
}

export function passwordHashOf(username: string, store: AuthReader): string | undefined {
  return store.user(username)?.passwordHash.toString("latin1");
}

export function hasNewPassword(
  { username, authRevision, passwordHash }: Watcher,
  store: AuthReader,
): boolean {
  if (passwordHash === undefined || store.revision < authRevision) return false;
  return (passwordHashOf(username, store) ?? passwordHash) !== passwordHash;
}

export function isDenied(watched: Watched, store: AuthReader): boolean {
  const { username, authRevision, key, rangeEnd } = watched;
  if (!store.isEnabled || store.revision < authRevision) return false;
  if (username === "" || hasNewPassword(watched, store)) return true;
  return !store.may(username, "read", key, rangeEnd);
}
