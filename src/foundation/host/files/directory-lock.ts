/**
 * Excludes other processes from a directory with an open file description (OFD) lock on
 * `<directory>/lock/holder`. The kernel releases the lock when the process exits, however it exits.
 * It works across containers, and across hosts on a file system that supports fcntl locks.
 *
 * The file names the last holder, for error messages only. It is never removed: two processes could
 * otherwise lock different files of the same name.
 */
import {
  closeSync,
  constants,
  ftruncateSync,
  mkdirSync,
  openSync,
  readFileSync,
  writeSync,
} from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
// Pinned to 1.5: from 1.6 on, loading it crashes Node.js 20, which the library supports.
// @ts-expect-error That version has no type declarations.
import { tryLock } from "fs-native-extensions";
import { DATA_NAMES } from "#io";
import { unlessCode } from "#base";
import { explainFileError } from "./file-error.ts";
import { HostError } from "../system/host-error.ts";
import { giveOwner } from "./owner.ts";
import { hasSocketHolder } from "./released-lock.ts";

export const LOCK_DIRECTORY = DATA_NAMES.lock;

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
  const release = async (): Promise<void> => {
    if (descriptor !== undefined) closeSync(descriptor);
    descriptor = undefined;
  };
  try {
    makeIfMissing(place);
    descriptor = openSync(path, constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW, 0o600);
    giveOwner(ownerModel, place);
    const holder = await acquire(descriptor, place);
    if (holder !== undefined) {
      throw new DirectoryInUse(
        `${kind} directory ${directory} is in use by ${holder}: ` +
          `stop it first, or choose another ${FLAGS[kind]}`,
      );
    }
    recordHolder(descriptor);
    return { release };
  } catch (error) {
    await release();
    if (error instanceof DirectoryInUse) throw error;
    const reason = explainFileError(error, path).message;
    throw new HostError(`cannot lock ${kind} directory ${directory}: ${reason}`, error);
  }
}

/**
 * Takes a shared lock, so that no member can start on a data directory while it is being read.
 * Several readers can hold the lock. It writes nothing, so it works on a read-only mount. Throws
 * DirectoryInUse.
 */
export function shareDirectory(directory: string): DirectoryLock {
  const path = join(directory, LOCK_DIRECTORY, "holder");
  const descriptor = unlessCode(["ENOENT"], () => openSync(path, "r"));
  if (descriptor === undefined) return { release: () => Promise.resolve() };
  if (tryLockFile(descriptor, true)) return { release: async () => closeSync(descriptor) };
  const holder = holderOf(descriptor);
  closeSync(descriptor);
  throw new DirectoryInUse(`data directory ${directory} is in use by ${holder}: stop it first`);
}

/** Takes an OFD lock on the whole file, exclusive by default. False if another lock conflicts. */
export function tryLockFile(descriptor: number, shared = false): boolean {
  return (tryLock as (descriptor: number, options: object) => boolean)(descriptor, { shared });
}

/** Takes the lock. Returns undefined on success, or else a description of its holder. */
async function acquire(descriptor: number, place: string): Promise<string | undefined> {
  if (tryLockFile(descriptor)) {
    return (await hasSocketHolder(place)) ? "a process of Holdfast 0.1" : undefined;
  }
  return holderOf(descriptor);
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

function makeIfMissing(path: string): void {
  unlessCode(["EEXIST"], () => mkdirSync(path, 0o700));
}
