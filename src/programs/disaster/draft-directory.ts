/**
 * The directory in which a restore builds its draft. It lies in the data directory, whose owner may
 * be less trusted than root, and can replace any entry there with a symbolic link at any moment.
 *
 * Root cannot simply become that user, because the snapshot and the identity are often readable by
 * root alone. So it builds the draft in a directory of its own, addresses that by a descriptor, and
 * hands it over when it is complete. This needs /proc, as production systems have.
 */
import { closeSync, constants, fstatSync, mkdirSync, openSync, readdirSync } from "node:fs";
import { rmdirSync, rmSync, statSync, unlinkSync } from "node:fs";
import { codeOf } from "#base";
import { giveOwner, IS_LINUX } from "#host";

const IS_ROOT_ON_LINUX = IS_LINUX && process.geteuid?.() === 0;

/** Calls `build` with a path to the new directory `name`, which then gets the owner of `parent`. */
export async function buildDraft<T>(
  parent: string,
  name: string,
  build: (path: string) => Promise<T>,
): Promise<T> {
  const path = `${parent}/${name}`;
  if (!IS_ROOT_ON_LINUX || statSync(parent).uid === 0) return build(path);
  mkdirSync(path, 0o700);
  const descriptor = openDirectory(path);
  try {
    const pinned = pathOf(descriptor);
    const { uid, mode } = fstatSync(descriptor);
    if (uid !== 0 || (mode & 0o077) !== 0 || readdirSync(pinned).length > 0) {
      throw new Error(
        `nothing was changed, because other users can reach the new directory ${path}; run this ` +
          `command as the owner of ${parent}`,
      );
    }
    // A restore syncs the parent of its directory, which /proc would refuse.
    const result = await build(`${pinned}/.`);
    // This changes the directory itself last, and nobody else can enter it until then.
    giveOwner(parent, `${pinned}/`);
    return result;
  } finally {
    closeSync(descriptor);
  }
}

/** Removes a draft, if it exists. Follows no symbolic link, even one that appears meanwhile. */
export function removeDraft(path: string): void {
  if (!IS_ROOT_ON_LINUX) return rmSync(path, { recursive: true, force: true });
  try {
    removeTree(path);
  } catch (error) {
    // The server removes the draft too, and a build that is interrupted still changes it.
    if (!["ENOENT", "ENOTEMPTY"].includes(codeOf(error) ?? "")) throw error;
  }
}

function removeTree(path: string): void {
  let descriptor: number;
  try {
    descriptor = openDirectory(path);
  } catch (error) {
    if (codeOf(error) !== "ENOTDIR") throw error;
    return unlinkSync(path);
  }
  try {
    for (const name of readdirSync(pathOf(descriptor)))
      removeDraft(`${pathOf(descriptor)}/${name}`);
  } finally {
    closeSync(descriptor);
  }
  rmdirSync(path);
}

/** Fails with ENOTDIR if `path` is a symbolic link. */
function openDirectory(path: string): number {
  return openSync(path, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW);
}

function pathOf(descriptor: number): string {
  return `/proc/self/fd/${descriptor}`;
}
