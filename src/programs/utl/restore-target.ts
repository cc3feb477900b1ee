/**
 * Prepares the data and WAL directories for a restore, and locks them while it runs. The restored
 * files then get the owner of the data directory (or of its parent, if it is new), so that the
 * member can use them after a restore by root.
 */
import { existsSync, lstatSync, readdirSync, rmdirSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { checkRestorePlace } from "#datadir";
import {
  explainFileError,
  giveOwner,
  hostDisk,
  IS_LINUX,
  lockMemberDirectories,
  makeMemberDirectories,
  type MemberDirectories,
} from "#host";
import { restoreForUser } from "./restore-for-user.ts";

/**
 * Runs `restore` with the target directories locked, so that no member can start on them. After a
 * failure, directories that were created here are removed if they are empty. `restore` must fill
 * the directories that it is given.
 */
export async function withRestoreTarget<T>(
  target: MemberDirectories,
  restore: (place: MemberDirectories) => Promise<T>,
): Promise<T> {
  const { dataDirectory, walDirectory } = target;
  await checkRestorePlace({ ...target, disk: hostDisk });
  const directories = walDirectory === undefined ? [dataDirectory] : [walDirectory, dataDirectory];
  const created = directories.filter((directory) => !existsSync(directory));
  const ownerModel = existsSync(dataDirectory) ? dataDirectory : dirname(dataDirectory);
  await makeMemberDirectories(target);
  const owner = statSync(ownerModel);
  const giveAll = (): void => {
    // The slash follows a data directory that is a symbolic link.
    for (const directory of directories)
      giveOwner(owner, directory === ownerModel ? `${directory}/` : directory);
  };
  // Do it first too, so that a restore that is killed leaves directories that name their user.
  giveAll();
  try {
    if (IS_LINUX && process.geteuid?.() === 0 && owner.uid !== 0)
      return await restoreForUser(owner, target, restore);
    const lock = await lockMemberDirectories(target);
    try {
      return await restore({ dataDirectory, walDirectory });
    } finally {
      await lock.release();
      giveAll();
    }
  } catch (error) {
    for (const directory of created) removeIfUnused(directory);
    const isMissingFile = (error as NodeJS.ErrnoException).code === "ENOENT";
    throw isMissingFile ? error : explainFileError(error, dataDirectory);
  }
}

function removeIfUnused(directory: string): void {
  const isDirectory = lstatSync(directory, { throwIfNoEntry: false })?.isDirectory() === true;
  if (isDirectory && readdirSync(directory).length === 0) rmdirSync(directory);
}
