/** The directories that a restore fills: checked, locked, and handed to the service's user. */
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

/** Runs `restore` while no member can start there. A failure leaves no new directory behind. */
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
    for (const directory of directories) giveOwner(ownerModel, directory);
  }
}

function removeIfUnused(directory: string): void {
  if (!existsSync(directory)) return;
  if (readdirSync(directory).some((name) => name !== LOCK_DIRECTORY)) return;
  rmSync(join(directory, LOCK_DIRECTORY), { recursive: true, force: true });
  rmdirSync(directory);
}
