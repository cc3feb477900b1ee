/**
 * Excludes other processes from a directory with an open file description (OFD) lock on
 * `<directory>/lock/holder`. The kernel releases the lock when the process exits, however it exits.
 * It works across containers, and across hosts on a file system that supports fcntl locks.
 *
 * The file names the last holder, for error messages only. The holder removes it on release, since
 * etcd's tools expect nothing beside `member`. So a process that gets the lock checks that its file
 * still has that name.
 */
import {
  closeSync,
  constants,
  fstatSync,
  ftruncateSync,
  lstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  type Stats,
  statSync,
  writeSync,
} from "node:fs";
import { rmdir, stat, unlink } from "node:fs/promises";
import { hostname } from "node:os";
import { dirname, join } from "node:path";
import { tryLock } from "fs-native-extensions";
import { DATA_NAMES } from "#io";
import { unlessCode } from "#base";
import { explainFileError } from "./file-error.ts";
import { HostError } from "../system/host-error.ts";
import { giveOwner } from "./owner.ts";

export const LOCK_DIRECTORY = DATA_NAMES.lock;

const CREATING = constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW;

export interface DirectoryLock {
  release(): Promise<void>;
}

export class DirectoryInUse extends HostError {}

/** The command-line flag that sets each kind of directory. */
const FLAGS = { data: "--data-dir", WAL: "--wal-dir", backup: "--backup-location" } as const;

export interface LockOptions {
  readonly kind?: keyof typeof FLAGS;
  /** When run as root, the lock files get this path's owner. Default: `<directory>/member`. */
  readonly ownerModel?: string;
}

/**
 * Locks the directory for this process. Rejects with DirectoryInUse if it is already locked, or
 * with HostError if the lock file cannot be used.
 */
export async function lockDirectory(
  directory: string,
  options: LockOptions = {},
): Promise<DirectoryLock> {
  const { kind = "data", ownerModel = join(directory, DATA_NAMES.member) } = options;
  const place = join(directory, LOCK_DIRECTORY);
  const path = join(place, "holder");
  let descriptor: number | undefined;
  const close = (): void => {
    if (descriptor !== undefined) closeSync(descriptor);
    descriptor = undefined;
  };
  const inUse = (holder: string): DirectoryInUse =>
    new DirectoryInUse(
      `${kind} directory ${directory} is in use by ${holder}: ` +
        `stop it first, or choose another ${FLAGS[kind]}`,
    );
  const release = async (): Promise<void> => {
    if (descriptor !== undefined) await removeLockFile(descriptor, path);
    close();
  };
  try {
    while (descriptor === undefined) {
      descriptor = openLockFile(path);
      if (descriptor === undefined) continue;
      if (!tryLockFile(descriptor)) throw inUse(holderOf(descriptor));
      if (!isSameFile(fstatSync(descriptor), statSync(path, { throwIfNoEntry: false }))) close();
    }
    giveOwner(ownerModel, place);
    if (isShared(directory)) {
      await release();
      throw inUse("a command that reads it");
    }
    recordHolder(descriptor);
    return { release };
  } catch (error) {
    close();
    if (error instanceof DirectoryInUse) throw error;
    const reason = explainFileError(error, path).message;
    throw new HostError(`cannot lock ${kind} directory ${directory}: ${reason}`, error);
  }
}

/**
 * Takes a shared lock, so that no member can start on a data directory while it is being read.
 * Several readers can hold the lock. It writes nothing, so it works on a read-only mount. A stopped
 * member leaves no lock file, so the format file is locked too. Throws DirectoryInUse.
 */
export function shareDirectory(directory: string): DirectoryLock {
  const descriptors: number[] = [];
  const close = (): void => {
    for (const descriptor of descriptors.splice(0)) closeSync(descriptor);
  };
  // `lockDirectory` goes in the opposite order, so one of the two always sees the other.
  for (const path of [formatFileOf(directory), join(directory, LOCK_DIRECTORY, "holder")]) {
    const descriptor = unlessCode(["ENOENT"], () => openSync(path, "r"));
    if (descriptor === undefined) continue;
    descriptors.push(descriptor);
    if (tryLockFile(descriptor, true)) continue;
    const holder = holderOf(descriptor);
    close();
    throw new DirectoryInUse(`data directory ${directory} is in use by ${holder}: stop it first`);
  }
  return { release: async () => close() };
}

function isShared(directory: string): boolean {
  // The member reports a format file that it cannot use.
  const unusable = ["ENOENT", "ENOTDIR", "EISDIR", "EACCES", "EPERM", "EROFS"];
  const descriptor = unlessCode(unusable, () => openSync(formatFileOf(directory), "r+"));
  if (descriptor === undefined) return false;
  try {
    return !tryLockFile(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

function formatFileOf(directory: string): string {
  return join(directory, DATA_NAMES.member, DATA_NAMES.format);
}

/** A lock file that cannot be removed, as on a disk that has failed, blocks nobody. */
async function removeLockFile(descriptor: number, path: string): Promise<void> {
  try {
    if (!isSameFile(fstatSync(descriptor), await stat(path))) return;
    await unlink(path);
    await rmdir(dirname(path));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
  }
}

function isSameFile(a: Stats, b: Stats | undefined): boolean {
  return a.ino === b?.ino && a.dev === b.dev;
}

/** Takes an OFD lock on the whole file, exclusive by default. False if another lock conflicts. */
export function tryLockFile(descriptor: number, shared = false): boolean {
  return (tryLock as (descriptor: number, options: object) => boolean)(descriptor, { shared });
}

function holderOf(descriptor: number): string {
  const [, pid, host] = /^(\d+) (\S*)\n/.exec(readFileSync(descriptor, "utf8")) ?? [];
  if (pid === undefined) return "another process";
  return host === hostname() ? `process ${pid}` : `process ${pid} on host ${host}`;
}

function recordHolder(descriptor: number): void {
  const holder = `${process.pid} ${hostname()}\n`;
  // Ignore a full disk, which must not prevent a start. The holder's name is only used in error
  // messages, and the lock works without it.
  unlessCode(["ENOSPC", "EDQUOT"], () =>
    ftruncateSync(descriptor, writeSync(descriptor, holder, 0)),
  );
}

/** Undefined if the last holder has just removed the file's directory. */
function openLockFile(path: string): number | undefined {
  unlessCode(["EEXIST"], () => mkdirSync(dirname(path), 0o700));
  // Root must not write to a file elsewhere, to which the directory's owner has made a link.
  const [place, file] = [dirname(path), path].map((at) => lstatSync(at, { throwIfNoEntry: false }));
  if (process.geteuid?.() === 0 && (place?.isSymbolicLink() || (file?.nlink ?? 0) > 1))
    throw new HostError(`${dirname(path)} is or holds a link; remove it`);
  try {
    return openSync(path, CREATING, 0o600);
  } catch (error) {
    // A dangling symbolic link gives the same error, but would give it forever.
    const found = lstatSync(dirname(path), { throwIfNoEntry: false });
    if ((error as NodeJS.ErrnoException).code !== "ENOENT" || found?.isSymbolicLink()) throw error;
    return undefined;
  }
}
