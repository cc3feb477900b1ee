/** Addresses a directory by its descriptor, so that renaming or replacing it changes nothing. */
import { closeSync, constants, openSync, readdirSync } from "node:fs";
import { IS_LINUX } from "#native";

export interface PinnedDirectory {
  /** A short path that is valid until `close`. Only Linux has one; others get the given path. */
  readonly path: string;
  close(): void;
}

/** Fails with ENOTDIR if `path` is a symbolic link, unless it ends with a slash. */
export function pinDirectory(path: string): PinnedDirectory {
  const descriptor = openSync(
    path,
    constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW,
  );
  return {
    path: IS_LINUX ? `/proc/self/fd/${descriptor}` : path,
    close: () => closeSync(descriptor),
  };
}

/** Calls `visit` with a path to each entry of the directory, while that is pinned. */
export function forEachEntry(path: string, visit: (entry: string) => void): void {
  const pinned = pinDirectory(path);
  try {
    for (const name of readdirSync(pinned.path)) visit(`${pinned.path}/${name}`);
  } finally {
    pinned.close();
  }
}
