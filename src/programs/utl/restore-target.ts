/**
 * Prepares the data and WAL directories for a restore, and locks them while it runs. The restored
 * files then get the owner of the data directory (or of its parent, if it is new), so that the
 * member can use them after a restore by root.
 */
import { existsSync, readdirSync, rmdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { checkRestorePlace } from "#datadir";
import {
  explainFileError,
  giveOwner,
  hostDisk,
  LOCK_DIRECTORY,
  lockMemberDirectories,
  makeMemberDirectories,
  type MemberDirectories,
} from "#host";

/**
 * Runs `restore` with the target directories locked, so that no member can start on them. After a
 * failure, directories that were created here are removed if they are empty.
 */
export async function withRestoreTarget<T>(
  target: MemberDirectories,
  restore: () => Promise<T>,
): Promise<T> {
  const { dataDirectory, walDirectory } = target;
  await checkRestorePlace({ ...target, disk: hostDisk });
  const directories = walDirectory === undefined ? [dataDirectory] : [walDirectory, dataDirectory];
  const created = directories.filter((directory) => !existsSync(directory));
  const ownerModel = existsSync(dataDirectory) ? dataDirectory : dirname(dataDirectory);
  await makeMemberDirectories(target);
  const lock = await lockMemberDirectories(target);
  try {
    return await restore();
  } catch (error) {
    for (const directory of created) removeIfUnused(directory);
    const isMissingFile = (error as NodeJS.ErrnoException).code === "ENOENT";
    throw isMissingFile ? error : explainFileError(error, dataDirectory);
  } finally {
    await lock.release();
    // The slash follows a data directory that is a symbolic link.
    for (const directory of directories)
      giveOwner(ownerModel, directory === ownerModel ? `${directory}/` : directory);
  }
}

function removeIfUnused(directory: string): void {
  if (!existsSync(directory)) return;
  if (readdirSync(directory).some((name) => name !== LOCK_DIRECTORY)) return;
  rmSync(join(directory, LOCK_DIRECTORY), { recursive: true, force: true });
  rmdirSync(directory);
}
