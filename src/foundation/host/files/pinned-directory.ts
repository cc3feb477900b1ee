/** Addresses a directory by its descriptor, so that renaming or replacing it changes nothing. */
import { closeSync, constants, openSync } from "node:fs";
import { IS_LINUX } from "#native";

export interface PinnedDirectory extends Disposable {
  /** A short path that is valid until disposal. Only Linux has one; elsewhere it is the given path. */
  readonly path: string;
}

/** Fails with ENOTDIR if `path` is a symbolic link, unless it ends with a slash. */
export function pinDirectory(path: string): PinnedDirectory {
  const descriptor = openSync(
    path,
    constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW,
  );
  return {
    path: IS_LINUX ? `/proc/self/fd/${descriptor}` : path,
    [Symbol.dispose]: () => closeSync(descriptor),
  };
}
