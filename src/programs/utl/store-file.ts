/** Reads a member's store file without its WAL, as etcd's tools read a copy of member/snap/db. */
import { chmodSync, constants, mkdirSync, realpathSync } from "node:fs";
import { copyFile } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { openLmdbBackend, storeFileOf } from "#backend";
import { closing } from "#base";
import { openBboltSnapshot, pathsOf, writeChunks } from "#datadir";
import { hostDisk, shareDirectory, systemTimers } from "#host";

/** Even opening the original would write to it. */
export async function copyStoreFile(from: string, to: string): Promise<void> {
  mkdirSync(dirname(to), { recursive: true });
  await copyFile(from, to, constants.COPYFILE_FICLONE);
  chmodSync(to, 0o600);
}

/**
 * Writes the store at `path` as a snapshot without a checksum, in a directory that the caller
 * removes. Throws DirectoryInUse if a member is running on that store.
 */
export async function writeStoreAsSnapshot(path: string, snapshotPath: string): Promise<void> {
  const source = dirname(realpathSync(path));
  const root = resolve(source, "../..");
  const lock = pathsOf(root).store === source ? shareDirectory(root) : undefined;
  const directory = `${snapshotPath}.store`;
  try {
    await copyStoreFile(path, storeFileOf(directory, 1));
  } finally {
    await lock?.release();
  }
  await closing(openLmdbBackend({ directory }), async (backend) => {
    const options = { backend, timers: systemTimers };
    const { snapshot } = await openBboltSnapshot(options, "without checkpoints");
    try {
      await writeChunks(hostDisk, snapshotPath, snapshot.read(0));
    } finally {
      snapshot.close();
    }
  });
  await hostDisk.remove(directory);
}
