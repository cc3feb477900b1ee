/**
 * Keeps Holdfast's code loadable while root acts as a user who cannot reach the installation, such
 * as a checkout in root's home.
 */
import { existsSync, realpathSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { isSea } from "node:sea";
import { bindNative, IS_LINUX } from "#native";
import { loadThreadsThrough } from "#thread";
import { HostError } from "../system/host-error.ts";
import { pinDirectory } from "./pinned-directory.ts";

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/** Whether `path` is, or lies in, a directory of another user that `owner` cannot enter. */
function isOutOfReach(path: string, owner: Owner): boolean {
  for (let at = realpathSync(path); at !== dirname(at); at = dirname(at))
    if (isClosedTo(owner, at)) return true;
  return false;
}

function isClosedTo({ uid, gid }: Owner, directory: string): boolean {
  const found = statSync(directory);
  return found.uid !== uid && (found.mode & (found.gid === gid ? 0o010 : 0o001)) === 0;
}

/**
 * Call it as root, and dispose of the result when the process is root again. This thread loads what
 * it would load late, and new threads reach the installation through a descriptor. Throws HostError
 * if the installation itself is closed to `owner`.
 */
export function keepCodeInReach(owner: Owner): Disposable | undefined {
  if (isSea() || !isOutOfReach(import.meta.dirname, owner)) return undefined;
  const root = installationRoot();
  if (!IS_LINUX || [root, import.meta.dirname].some((path) => isClosedTo(owner, path))) {
    throw new HostError(
      `this command runs as uid ${owner.uid}, who owns the data directory but cannot read ` +
        `Holdfast in ${root}; run it from an installation that every user can read`,
    );
  }
  bindNative({});
  const pinned = pinDirectory(root);
  loadThreadsThrough({ directory: root, alias: pinned.path });
  return {
    [Symbol.dispose]: () => {
      loadThreadsThrough(undefined);
      pinned.close();
    },
  };
}

/** The directory that holds this code and the packages that it needs. */
function installationRoot(): string {
  let at = import.meta.dirname.split("/node_modules/")[0] as string;
  while (at !== dirname(at) && !existsSync(join(at, "node_modules"))) at = dirname(at);
  return at;
}
