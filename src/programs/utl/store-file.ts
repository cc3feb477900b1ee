/** Reads a member's store file without its WAL, as etcd's tools read a copy of member/snap/db. */
import { chmodSync, constants, mkdirSync, realpathSync } from "node:fs";
import { copyFile } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { isStoreDamage, openLmdbBackend, storeFileOf } from "#backend";
import { closing } from "#base";
import { CliError } from "#cli";
import { openBboltSnapshot, pathsOf, writeChunks } from "#datadir";
import { hostDisk, shareDirectory, systemTimers } from "#host";

/** Copies a store file for reading. The original cannot be used, since opening it writes to it. */
export async function copyStoreFile(from: string, to: string): Promise<void> {
  mkdirSync(dirname(to), { recursive: true });
  await copyFile(from, to, constants.COPYFILE_FICLONE);
  chmodSync(to, 0o600);
}

/**
 * Converts the store file at `path` into a snapshot without a checksum. Temporary files are created
 * next to `snapshotPath`, so the caller must remove that directory afterwards. Throws
 * DirectoryInUse if a member is running on the store.
 */
export async function writeStoreAsSnapshot(path: string, snapshotPath: string): Promise<void> {
  const source = dirname(realpathSync(path));
  const root = resolve(source, "../..");
  const lock = pathsOf(root).store === source ? shareDirectory(root) : undefined;
  const directory = `${snapshotPath}.store`;
  const copy = storeFileOf(directory, 1);
  try {
    await copyStoreFile(path, copy);
  } finally {
    await lock?.release();
  }
  try {
    await writeSnapshot(directory, snapshotPath);
  } catch (error) {
    if (error instanceof Error) error.message = error.message.replaceAll(copy, () => path);
    if (!isStoreDamage(error)) throw error;
    throw new CliError(
      `${error.message}; ${path} is corrupt, or torn because its member wrote while it was ` +
        "copied. Use another copy, or `etcdctl snapshot save`",
    );
  }
  await hostDisk.remove(directory);
}

function writeSnapshot(directory: string, snapshotPath: string): Promise<void> {
  return closing(openLmdbBackend({ directory }), async (backend) => {
    if (backend.applied.index === 0) {
      throw new CliError(
        "that store is empty; if a repair has moved its data aside, give the .mdb file in the " +
          "newest member/store.damaged-* instead",
      );
    }
    const options = { backend, timers: systemTimers };
    const { snapshot } = await openBboltSnapshot(options, "without checkpoints");
    try {
      await writeChunks(hostDisk, snapshotPath, snapshot.read(0));
    } finally {
      snapshot.close();
    }
  });
}
