/**
 * The directory in which a restore builds its draft. It lies in the data directory, whose owner may
 * be less trusted than root, and can replace any entry there with a symbolic link at any moment.
 *
 * Root cannot simply become that user, because the snapshot and the identity are often readable by
 * root alone. So it builds the draft in a directory of its own, addresses that by a descriptor, and
 * hands it over when it is complete. This needs /proc, as production systems have.
 */
import { lstatSync, mkdirSync, readdirSync } from "node:fs";
import { rmdirSync, rmSync, statSync, unlinkSync } from "node:fs";
import { closing, codeOf } from "#base";
import { IS_LINUX } from "#native";
import { giveOwner } from "./owner.ts";
import { forEachEntry, pinDirectory } from "./pinned-directory.ts";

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
  return closing(pinDirectory(path), async (pinned) => {
    const { uid, mode } = statSync(pinned.path);
    if (uid !== 0 || (mode & 0o077) !== 0 || readdirSync(pinned.path).length > 0) {
      throw new Error(
        `nothing was changed, because other users can reach the new directory ${path}; run this ` +
          `command as the owner of ${parent}`,
      );
    }
    // A restore syncs the parent of its directory, which /proc would refuse.
    const result = await build(`${pinned.path}/.`);
    // This changes the directory itself last, and nobody else can enter it until then.
    giveOwner(parent, `${pinned.path}/`);
    return result;
  });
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
  if (!lstatSync(path).isDirectory()) return unlinkSync(path);
  forEachEntry(path, removeDraft);
  rmdirSync(path);
}
