/** Finds the files of a stopped member, even if they were moved aside, and changes none of them. */
import { existsSync, mkdirSync, readdirSync, realpathSync, symlinkSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { CliError } from "#cli";
import {
  type DataDirectory,
  entryName,
  findDataDirectory,
  isEtcdDirectory,
  pathsOf,
} from "#datadir";
import { type DirectoryLock, hostDisk, lockEtcdWal, shareDirectory } from "#host";
import { walExists } from "#wal";

const MEMBER = entryName("member");

export interface Source {
  readonly path: string;
  /** The --wal-dir that the member ran with. */
  readonly walDirectory: string | undefined;
}

export interface MemberFiles {
  readonly paths: DataDirectory;
  readonly isEtcd: boolean;
}

/**
 * Locks the files, so that no member can start on them during `use`. Files that were moved aside
 * are symlinked under their usual names in `scratch`. Throws DirectoryInUse if a member is running
 * on them.
 */
export async function withMemberFiles<T>(
  { path, walDirectory }: Source,
  scratch: string,
  use: (files: MemberFiles) => Promise<T>,
): Promise<T> {
  const member = existsSync(join(path, MEMBER)) ? resolve(path, MEMBER) : realpathSync(path);
  const links = new Map<string, string>();
  const link = (target: string, name: string): string => {
    const place = join(scratch, "links", name);
    mkdirSync(dirname(place), { recursive: true });
    symlinkSync(target, place);
    links.set(place, target);
    return dirname(place);
  };
  const root = basename(member) === MEMBER ? dirname(member) : link(member, MEMBER);
  const locks: DirectoryLock[] = [shareDirectory(root)];
  try {
    const isEtcd = await isEtcdDirectory(hostDisk, root);
    if (!isEtcd && !existsSync(pathsOf(root).format)) {
      throw new CliError(
        `${path} holds no member's data; give a data directory, a member.quarantine-* or ` +
          "before-disaster-* in one, a snapshot file, or the .mdb file of a store; to read " +
          "backups, use dump --from",
      );
    }
    const wal = walDirectory && findWal(member, resolve(walDirectory), link);
    const paths = isEtcd ? pathsOf(root, wal) : await findDataDirectory(hostDisk, root, wal);
    if (!(await walExists(hostDisk, paths.wal))) {
      throw new CliError(`there is no WAL in ${paths.wal}; give the member's --wal-dir`);
    }
    if (isEtcd) locks.push(lockEtcdWal(paths.wal, { isShared: true }));
    return await use({ paths, isEtcd });
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    for (const [place, target] of links) error.message = error.message.replaceAll(place, target);
    throw error;
  } finally {
    for (const lock of locks) await lock.release();
  }
}

/**
 * Finds the WAL of a member that ran with --wal-dir. If the member's directory was moved aside, its
 * WAL was renamed with the same suffix.
 */
function findWal(
  member: string,
  given: string,
  link: (target: string, name: string) => string,
): string {
  const kept = basename(dirname(member));
  const suffix = /\.quarantine-.*/.exec(basename(member))?.[0];
  if (suffix === undefined || given.startsWith(`${member}/`)) {
    const places = kept.startsWith(entryName("beforeRecovery"))
      ? [`${given}.${kept}`, join(given, kept)]
      : [];
    return places.find((place) => existsSync(place)) ?? given;
  }
  const [directory] = readdirSync(given)
    .filter((name) => name.endsWith(`.wal${suffix}`))
    .map((name) => link(join(given, name), `wal/${name.slice(0, -suffix.length)}`));
  if (directory !== undefined) return directory;
  throw new CliError(`${given} has no files named *.wal${suffix}; give the member's --wal-dir`);
}
