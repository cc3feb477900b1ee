/**
 * Prepares the data and WAL directories for a restore, and locks them while it runs. The restored
 * files then get the owner of the data directory (or of its parent, if it is new), so that the
 * member can use them after a restore by root.
 */
import { existsSync, readdirSync, rmdirSync, rmSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { checkRestorePlace } from "#datadir";
import {
  explainFileError,
  giveOwner,
  hostDisk,
  LOCK_DIRECTORY,
  lockMemberDirectories,
  makeMemberDirectories,
  type MemberDirectories,
  takeOverDirectory,
} from "#host";

/**
 * Runs `restore` with the target directories locked, so that no member can start on them. After a
 * failure, directories that were created here are removed if they are empty. `restore` must reach
 * the data directory by the path that it is given.
 */
export async function withRestoreTarget<T>(
  target: MemberDirectories,
  restore: (dataDirectory: string) => Promise<T>,
): Promise<T> {
  const { dataDirectory, walDirectory } = target;
  await checkRestorePlace({ ...target, disk: hostDisk });
  const directories = walDirectory === undefined ? [dataDirectory] : [walDirectory, dataDirectory];
  const created = directories.filter((directory) => !existsSync(directory));
  const ownerModel = existsSync(dataDirectory) ? dataDirectory : dirname(dataDirectory);
  await makeMemberDirectories(target);
  const owner = statSync(ownerModel);
  // Root cannot become the owner, who often may not read the snapshot or the backups' identity.
  const taken = new DisposableStack();
  const take = (directory: string): string => taken.use(takeOverDirectory(directory)).path;
  const lock = await lockMemberDirectories(target);
  let path = dataDirectory;
  try {
    if (process.geteuid?.() === 0 && owner.uid !== 0) {
      const pinned = take(dataDirectory);
      // A WAL directory is compared with the data directory by their paths.
      if (walDirectory === undefined) path = pinned;
      else if (existsSync(walDirectory)) take(walDirectory);
      await hostDisk.syncDirectory(dirname(resolve(dataDirectory)));
    }
    return await restore(path);
  } catch (error) {
    if (error instanceof Error) error.message = error.message.replaceAll(path, () => dataDirectory);
    for (const directory of created) removeIfUnused(directory);
    const isMissingFile = (error as NodeJS.ErrnoException).code === "ENOENT";
    throw isMissingFile ? error : explainFileError(error, dataDirectory);
  } finally {
    await lock.release();
    // The slash follows a data directory that is a symbolic link.
    for (const directory of directories)
      giveOwner(owner, directory === ownerModel ? `${directory}/` : directory);
    taken.dispose();
  }
}

function removeIfUnused(directory: string): void {
  if (!existsSync(directory)) return;
  if (readdirSync(directory).some((name) => name !== LOCK_DIRECTORY)) return;
  rmSync(join(directory, LOCK_DIRECTORY), { recursive: true, force: true });
  rmdirSync(directory);
}
