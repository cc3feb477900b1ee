/** Creates, checks and locks the directories that a member writes. */
import { accessSync, constants, existsSync, readdirSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { DATA_NAMES } from "#io";
import { realPathOf } from "#native";
import { type DirectoryLock, lockDirectory } from "./directory-lock.ts";
import { hostDisk } from "./disk.ts";
import { explainFileError } from "./file-error.ts";
import { HostError } from "../system/host-error.ts";

export interface MemberDirectories {
  readonly dataDirectory: string;
  /** Undefined when the WAL is in its default place inside the data directory. */
  readonly walDirectory: string | undefined;
}

/** The errors of a parent that is read-only, as that of a mount point can be. */
const NOT_SYNCABLE: ReadonlySet<string | undefined> = new Set(["EINVAL", "EROFS"]);

/** Creates the data and WAL directories if they are missing. Rejects with HostError. */
export async function makeMemberDirectories(directories: MemberDirectories): Promise<void> {
  const paths = { data: directories.dataDirectory, WAL: separateWal(directories) };
  for (const [kind, path] of Object.entries(paths)) {
    if (path === undefined) continue;
    try {
      const isNew = !existsSync(path);
      await hostDisk.makeDirectory(path, 0o700);
      // A process that was killed may have created the directory without syncing its parent.
      await hostDisk.syncDirectory(dirname(path)).catch((error: NodeJS.ErrnoException) => {
        if (isNew || !NOT_SYNCABLE.has(error.code)) throw error;
      });
    } catch (error) {
      const reason = explainFileError(error, path).message;
      throw new HostError(`cannot create ${kind} directory ${path}: ${reason}`, error);
    }
  }
}

/**
 * Locks the data directory and, if it is separate and exists, the WAL directory. Rejects with the
 * same errors as `lockDirectory`.
 */
export async function lockMemberDirectories(
  directories: MemberDirectories,
): Promise<DirectoryLock> {
  const { dataDirectory } = directories;
  const locks = [await lockDirectory(dataDirectory)];
  const release = async (): Promise<void> => {
    for (const lock of locks.toReversed()) await lock.release();
  };
  try {
    const wal = separateWal(directories);
    if (wal !== undefined && existsSync(wal)) {
      // If the WAL directory is inside another member's data directory, lock that data directory.
      const other = enclosingDataDirectory(realPathOf(wal));
      const ownerModel = join(dataDirectory, DATA_NAMES.member);
      locks.push(
        await (other === undefined
          ? lockDirectory(wal, { kind: "WAL", ownerModel })
          : lockDirectory(other)),
      );
    }
  } catch (error) {
    await release();
    throw error;
  }
  return { release };
}

/**
 * Throws HostError when this user cannot write the store or the WAL. LMDB would report that without
 * a path, and an unwritable directory would otherwise be noticed only at the next new file.
 */
export function checkMemberAccess({ dataDirectory, walDirectory }: MemberDirectories): void {
  const member = join(dataDirectory, DATA_NAMES.member);
  const store = join(member, DATA_NAMES.store);
  const { R_OK, W_OK, X_OK } = constants;
  try {
    const wal = walDirectory ?? join(member, DATA_NAMES.wal);
    for (const path of [member, store, wal, join(member, DATA_NAMES.snap)]) {
      if (existsSync(path)) accessSync(path, R_OK | W_OK | X_OK);
    }
    for (const name of existsSync(store) ? readdirSync(store) : []) {
      if (name.endsWith(".mdb")) accessSync(join(store, name), R_OK | W_OK);
    }
  } catch (error) {
    throw explainFileError(error);
  }
}

/**
 * Returns the WAL directory if it needs a separate lock, or undefined if the data directory's lock
 * covers it.
 */
function separateWal({ dataDirectory, walDirectory }: MemberDirectories): string | undefined {
  if (walDirectory === undefined) return undefined;
  const [data, wal] = [canonical(dataDirectory), canonical(walDirectory)];
  return wal === data || `${wal}/`.startsWith(`${data}/${DATA_NAMES.member}/`)
    ? undefined
    : walDirectory;
}

function enclosingDataDirectory(path: string): string | undefined {
  for (let at = path; at !== dirname(at); at = dirname(at)) {
    if (basename(at) === DATA_NAMES.member && existsSync(join(at, DATA_NAMES.format)))
      return dirname(at);
  }
  return undefined;
}

/** Absolute, with symbolic links resolved as far as the path exists. */
function canonical(path: string): string {
  const absolute = resolve(path);
  if (existsSync(absolute)) return realPathOf(absolute);
  return join(canonical(dirname(absolute)), basename(absolute));
}
