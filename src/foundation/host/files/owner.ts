/**
 * For commands that root runs on the files of a service. The service must be able to open what they
 * create, and its user must not gain root's rights by replacing a file with a symbolic link.
 */
import { existsSync, lchownSync, lstatSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { DATA_NAMES } from "#io";
import { explainFileError } from "./file-error.ts";
import { forEachEntry } from "./pinned-directory.ts";

/**
 * Runs `work` with the rights of the member's user, if this process is root. The whole process has
 * those rights meanwhile. It stays root if that user could not run the member, as with a copy of
 * its directory in /root; `work` must therefore still call `giveOwner`.
 */
export async function asMemberUser<T>(dataDirectory: string, work: () => Promise<T>): Promise<T> {
  const member = join(dataDirectory, DATA_NAMES.member);
  if (process.geteuid?.() !== 0 || !existsSync(member)) return work();
  const { uid, gid } = lstatSync(member);
  const isOwner = uid !== 0 && statSync(dataDirectory).uid === uid;
  const needed = [dataDirectory, import.meta.dirname];
  if (!isOwner || needed.some((path) => isOutOfReach(path, uid, gid))) return work();
  const own = { groups: process.getgroups?.() ?? [], gid: process.getegid?.() ?? 0 };
  process.setgroups?.([gid]);
  process.setegid?.(gid);
  process.seteuid?.(uid);
  try {
    return await work();
  } catch (error) {
    // The explanation names the user, so it must be made now.
    throw explainFileError(error);
  } finally {
    process.seteuid?.(0);
    process.setegid?.(own.gid);
    process.setgroups?.(own.groups);
  }
}

/** Whether `path` is, or lies in, a directory of another user that this one cannot enter. */
function isOutOfReach(path: string, uid: number, gid: number): boolean {
  for (let at = realpathSync(path); at !== dirname(at); at = dirname(at)) {
    const found = statSync(at);
    if (found.uid !== uid && (found.mode & (found.gid === gid ? 0o010 : 0o001)) === 0) return true;
  }
  return false;
}

/**
 * Recursively gives `target` the owner of `model`. Does nothing unless run as root: only root can
 * change owners, and the service's own user does not need to.
 */
export function giveOwner(model: string, target: string): void {
  if (process.geteuid?.() !== 0 || !existsSync(model) || !existsSync(target)) return;
  const { uid, gid } = statSync(model);
  if (uid !== 0 || gid !== 0) giveTo(target, uid, gid);
}

/** Symbolic links are neither changed nor followed, even those that appear meanwhile. */
function giveTo(path: string, uid: number, gid: number): void {
  const found = lstatSync(path);
  if (found.isDirectory()) {
    forEachEntry(path, (entry) => {
      if (basename(entry) !== DATA_NAMES.lostAndFound) giveTo(entry, uid, gid);
    });
  }
  if (found.isSymbolicLink() || (found.uid === uid && found.gid === gid)) return;
  lchownSync(path, uid, gid);
}
