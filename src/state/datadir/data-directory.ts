/** Opens a member's data directory (layout.ts), and checks its format version. */
import type { Compression } from "#backend";
import { parentOf, shellLine } from "#base";
import type { Disk } from "#io";
import { findEtcdStore, guardAgainstEtcd } from "./etcd-guard.ts";
import { pathsOf, type DataDirectory } from "./layout.ts";
import { sealed, unsealed, writeSealed } from "./sealed-file.ts";
import { readWhole } from "./whole-file.ts";

const FORMAT_COMPRESSED = 2;
const FORMAT_PREFIX = "holdfast ";
export const FORMAT_LINE = `${FORMAT_PREFIX}1`;
const FORMAT_TEXT = /^holdfast [1-9]\d*$/;

/** A problem with the data directory that the operator must fix. The message says how. */
export class DataDirectoryError extends Error {
  constructor(message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.name = "DataDirectoryError";
  }
}

/** Creates missing directories and checks the format. `walDirectory` overrides the WAL's path. */
export async function openDataDirectory(
  disk: Disk,
  root: string,
  walDirectory?: string,
): Promise<DataDirectory> {
  await refuseUnfinished(disk, root);
  if (await disk.exists(pathsOf(root).oldRecovery)) {
    throw new DataDirectoryError(
      `the recovery of data directory ${root} was interrupted; finish it first: ` +
        shellLine("holdfast", "disaster", "recover", root, "--yes"),
    );
  }
  return prepareDataDirectory(disk, root, walDirectory);
}

/** Like openDataDirectory, but allows an unfinished restore or recovery. Used by restore itself. */
export async function prepareDataDirectory(
  disk: Disk,
  root: string,
  walDirectory?: string,
): Promise<DataDirectory> {
  const paths = pathsOf(root, walDirectory);
  await refuseEtcdDirectory(disk, root);
  for (const directory of [root, paths.member, paths.store]) {
    await disk.makeDirectory(directory, 0o700);
    // Until its entry in the parent is synced, a crash can lose the whole directory.
    await disk.syncDirectory(parentOf(directory));
  }
  await checkFormat(disk, paths, { repairs: true });
  // Finally, create the guard that keeps etcd from starting on this directory. If it came first, a
  // crash could leave only the guard, and no format file to say whose directory this is.
  await guardAgainstEtcd(disk, root);
  return paths;
}

/** Like openDataDirectory, but writes nothing, and throws if there is no member data. */
export async function findDataDirectory(
  disk: Disk,
  root: string,
  walDirectory?: string,
): Promise<DataDirectory> {
  const paths = pathsOf(root, walDirectory);
  await refuseUnfinished(disk, root);
  await refuseEtcdDirectory(disk, root);
  if (!(await disk.exists(paths.format))) {
    throw new DataDirectoryError(
      `no member's data in ${root}: ${paths.format} is missing; give the member's --data-dir`,
    );
  }
  await checkFormat(disk, paths, { repairs: false });
  return paths;
}

/** Whether a restore into `root` was started and has not finished. */
export async function isRestoreUnfinished(disk: Disk, root: string): Promise<boolean> {
  const { restoreMark, restoreScratch } = pathsOf(root);
  return (await disk.exists(restoreMark)) || (await disk.exists(restoreScratch));
}

async function refuseUnfinished(disk: Disk, root: string): Promise<void> {
  if (!(await isRestoreUnfinished(disk, root))) return;
  throw new DataDirectoryError(
    `a restore into data directory ${root} was interrupted, so it holds only part of the ` +
      "snapshot; move its contents away, or choose another --data-dir, and restore again",
  );
}

/** Whether the directory is in etcd's format. Not meaningful while a conversion is unfinished. */
export async function isEtcdDirectory(disk: Disk, root: string): Promise<boolean> {
  const { store, format } = pathsOf(root);
  if ((await disk.exists(store)) || (await disk.exists(format))) return false;
  return (await findEtcdStore(disk, root)) === "file";
}

async function refuseEtcdDirectory(disk: Disk, root: string): Promise<void> {
  const { journal, etcdStore } = pathsOf(root);
  if (await disk.exists(journal)) {
    throw new DataDirectoryError(
      `a conversion, recovery or move of data directory ${root} was interrupted; finish it ` +
        "first: start Holdfast on it, or repeat the interrupted command",
    );
  }
  if (!(await isEtcdDirectory(disk, root))) return;
  throw new DataDirectoryError(
    `data directory ${root} holds an etcd store (${etcdStore}); use etcd's own tools, ` +
      "or start Holdfast on it to import it",
  );
}

/** Makes the format file say whether the store may hold compressed values. */
export async function recordFormat(
  disk: Disk,
  { format: path }: DataDirectory,
  compression: Compression,
): Promise<void> {
  const line = compression === "none" ? FORMAT_LINE : `${FORMAT_PREFIX}${FORMAT_COMPRESSED}`;
  const found = await readWhole(disk, path);
  if (found?.equals(sealed(line)) !== true) await writeSealed(disk, path, line);
}

/**
 * Checks that this release can read the directory's format. With `repairs`, also rewrites a format
 * file that is missing, lacks checksums or is partly corrupt.
 */
async function checkFormat(
  disk: Disk,
  { root, format: path }: DataDirectory,
  { repairs }: { readonly repairs: boolean },
): Promise<void> {
  const wanted = FORMAT_LINE;
  const advice = "put back a copy of the file, or move the directory aside and restore a backup";
  const bytes = await readWhole(disk, path, (error) => {
    throw new DataDirectoryError(
      `${path} cannot be read (${error}); check the disk, then ${advice}`,
    );
  });
  const found = bytes === undefined ? wanted : formatIn(bytes);
  if (found === undefined) {
    const text = JSON.stringify(bytes?.toString("utf8").slice(0, 40));
    throw new DataDirectoryError(
      `${path} says ${text}, wanted "${wanted}"; the file is damaged or not Holdfast's: ${advice}`,
    );
  }
  const number = Number(found.slice(FORMAT_PREFIX.length));
  if (number > FORMAT_COMPRESSED) {
    throw new DataDirectoryError(
      `data directory ${root} has format ${number}, this version reads up to ` +
        `${FORMAT_COMPRESSED}; start the newer version that wrote it, or put back a copy from ` +
        "before that version was started",
    );
  }
  if (repairs && bytes?.equals(sealed(found)) !== true) await writeSealed(disk, path, found);
}

/**
 * Returns the format file's format line, or undefined if it has no valid one. Also accepts a single
 * line without a checksum, which early versions wrote.
 */
function formatIn(bytes: Buffer): string | undefined {
  const text = unsealed(bytes) ?? bytes.toString("utf8").replace(/\n$/, "");
  return FORMAT_TEXT.test(text) ? text : undefined;
}

/** Like `readWhole`, but throws DataDirectoryError with the disk's error if the read fails. */
export function readRequired(disk: Disk, path: string): Promise<Buffer | undefined> {
  return readWhole(disk, path, (error) => {
    throw new DataDirectoryError(`${path} cannot be read (${error}); check the disk`);
  });
}
