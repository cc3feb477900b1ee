/**
 * For commands that root runs on the files of a service. The service must be able to open what they
 * create, and its user must not gain root's rights by replacing a file with a link.
 */
import { chmodSync, chownSync, existsSync, lchownSync, lstatSync } from "node:fs";
import { readdirSync, statSync } from "node:fs";
import { basename, join } from "node:path";
import { DATA_NAMES } from "#io";
import { HostError } from "../system/host-error.ts";
import { explainFileError } from "./file-error.ts";
import { isOutOfReach, keepCodeInReach, type Owner } from "./own-code.ts";
import { forEachEntry, pinDirectory } from "./pinned-directory.ts";

export interface MemberPlace {
  readonly directory: string;
  readonly walDirectory?: string | undefined;
}

/** These name files to rename, wherever those are. */
const PLANS = [DATA_NAMES.journal, DATA_NAMES.oldMove, DATA_NAMES.oldRecovery];

/**
 * Runs `work` with the rights of the member's user, if this process is root. The whole process has
 * those rights meanwhile. It stays root only for a copy that this user cannot reach, such as one in
 * /root, and that leads nowhere else; `work` must therefore still call `giveOwner`. Rejects with
 * HostError if neither is possible.
 */
export async function asMemberUser<T>(place: MemberPlace, work: () => Promise<T>): Promise<T> {
  const owner = process.geteuid?.() === 0 ? memberUserOf(place.directory) : undefined;
  if (owner === undefined) return work();
  if (isOutOfReach(place.directory, owner)) {
    requireClosedCopy(place, owner);
    return work();
  }
  const code = keepCodeInReach(owner);
  const own = { groups: process.getgroups?.() ?? [], gid: process.getegid?.() ?? 0 };
  process.setgroups?.([owner.gid]);
  process.setegid?.(owner.gid);
  process.seteuid?.(owner.uid);
  try {
    return await work();
  } catch (error) {
    // The explanation names the user, so it must be made now.
    throw explainFileError(error);
  } finally {
    process.seteuid?.(0);
    process.setegid?.(own.gid);
    process.setgroups?.(own.groups);
    code?.[Symbol.dispose]();
  }
}

/** The user other than root who can replace the member's files, if there is one. */
function memberUserOf(directory: string): Owner | undefined {
  const outer = statSync(directory, { throwIfNoEntry: false });
  if (outer?.isDirectory() !== true) return undefined;
  const member = lstatSync(join(directory, DATA_NAMES.member), { throwIfNoEntry: false });
  if (member === undefined) {
    // An interrupted command may have moved `member` aside.
    const plans = PLANS.map((name) => lstatSync(join(directory, name), { throwIfNoEntry: false }));
    return [outer, ...plans].find((found) => found !== undefined && found.uid !== 0);
  }
  if (outer.uid !== 0 && outer.uid !== member.uid) {
    throw new HostError(
      `${directory} belongs to uid ${outer.uid}, who could replace the files of uid ` +
        `${member.uid} in it; give the directory and its files to the member's user with chown -R`,
    );
  }
  // A link of root's, to a member on another disk, says nothing about the member's user.
  const found = member.uid === 0 ? statSync(join(directory, DATA_NAMES.member)) : member;
  return found.uid === 0 ? undefined : found;
}

/** Throws unless `owner` cannot change the copy, and has left nothing in it that leads outside. */
function requireClosedCopy({ directory, walDirectory }: MemberPlace, owner: Owner): void {
  const refuse = (path: string, what: string): never => {
    throw new HostError(
      `${path} ${what}, so root cannot safely work on ${directory}; move the data to a place ` +
        `that its owner, uid ${owner.uid}, can reach`,
    );
  };
  const wals = walDirectory !== undefined && existsSync(walDirectory) ? [walDirectory] : [];
  for (const wal of wals) if (!isOutOfReach(wal, owner)) refuse(wal, "is open to another user");
  const visit = (parent: string, isMembers: boolean): void => {
    for (const name of readdirSync(parent)) {
      if (name === DATA_NAMES.lostAndFound) continue;
      const path = join(parent, name);
      const found = lstatSync(path);
      if (found.isSymbolicLink()) refuse(path, "is a symbolic link");
      if (isMembers && found.uid !== owner.uid) refuse(path, `belongs to uid ${found.uid}`);
      if (found.uid !== 0 && PLANS.some((plan) => plan === name))
        refuse(path, "is another user's unfinished operation");
      if (found.isDirectory())
        visit(path, isMembers || (parent === directory && name === DATA_NAMES.member));
    }
  };
  visit(directory, false);
  for (const wal of wals) visit(wal, true);
}

/**
 * Makes a directory root's alone until the result is disposed of, so that its owner cannot swap the
 * files that root creates in it. `path` leads to it even if it is renamed. Only for root.
 */
export function takeOverDirectory(directory: string): Disposable & { readonly path: string } {
  const pinned = pinDirectory(`${directory}/`);
  const { uid, gid, mode } = statSync(pinned.path);
  chownSync(pinned.path, 0, gid);
  chmodSync(pinned.path, mode & 0o7700);
  return {
    // A restore syncs the parent of its directory, which /proc would refuse.
    path: `${pinned.path}/.`,
    [Symbol.dispose]: () => {
      if (uid !== 0) chownSync(pinned.path, uid, gid);
      chmodSync(pinned.path, mode);
      pinned.close();
    },
  };
}

/**
 * Recursively gives `target` to `model`, or to the owner of that path. Does nothing unless run as
 * root: only root can change owners, and the service's own user does not need to.
 */
export function giveOwner(model: string | Owner, target: string): void {
  if (process.geteuid?.() !== 0 || !existsSync(target)) return;
  const owner = typeof model === "string" ? statSync(model, { throwIfNoEntry: false }) : model;
  if (owner !== undefined && (owner.uid !== 0 || owner.gid !== 0)) giveTo(target, owner, new Map());
}

/**
 * Symbolic links are neither changed nor followed, even those that appear meanwhile. A file that
 * also has a name elsewhere keeps its owner. `names` counts the names found for each file.
 */
function giveTo(path: string, owner: Owner, names: Map<string, number>): void {
  const found = lstatSync(path);
  if (found.isDirectory()) {
    forEachEntry(path, (entry) => {
      if (basename(entry) !== DATA_NAMES.lostAndFound) giveTo(entry, owner, names);
    });
  } else {
    const file = `${found.dev}:${found.ino}`;
    const count = (names.get(file) ?? 0) + 1;
    names.set(file, count);
    if (found.isSymbolicLink() || count < found.nlink) return;
  }
  if (found.uid !== owner.uid || found.gid !== owner.gid) lchownSync(path, owner.uid, owner.gid);
}
