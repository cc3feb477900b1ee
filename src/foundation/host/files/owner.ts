/**
 * For commands that root runs on the files of a service. The service must be able to open what they
 * create, and its user must not gain root's rights by replacing a file with a link.
 */
import { chownSync, existsSync, lchownSync, lstatSync, readdirSync, statSync } from "node:fs";
import { basename, join, relative, resolve } from "node:path";
import { unlessCode } from "#base";
import { DATA_NAMES } from "#io";
import { IS_LINUX, withRealPaths } from "#native";
import { HostError } from "../system/host-error.ts";
import { explainFileError } from "./file-error.ts";
import { keepCodeInReach, type Owner } from "./own-code.ts";
import { forEachEntry, pinDirectory } from "./pinned-directory.ts";

export interface MemberPlace {
  readonly directory: string;
  readonly walDirectory?: string | undefined;
}

const WRITABLE_BY_OTHERS = 0o022;
/** These name files to rename, wherever those are. */
const PLANS = [DATA_NAMES.journal, DATA_NAMES.oldMove, DATA_NAMES.oldRecovery];

/**
 * Runs `work` with the rights of the member's user, if this process is root. See `asUser`. Rejects
 * with HostError if the files have several owners.
 */
export async function asMemberUser<P extends MemberPlace, T>(
  place: P,
  work: (reached: P) => Promise<T>,
): Promise<T> {
  const owner = process.geteuid?.() === 0 ? memberUserOf(place.directory) : undefined;
  if (owner === undefined) return work(place);
  if (IS_LINUX) giveHolderOfCopy(place.directory, owner);
  return asUser(owner, place, work);
}

/**
 * Root has made `directory` for a copy of `member`, if it holds nothing else and only root can
 * write to it. The copy's user then gets it, since every command creates at least a lock there.
 */
function giveHolderOfCopy(directory: string, { uid, gid }: Owner): void {
  const pinned = pinDirectory(`${directory}/`);
  try {
    const found = statSync(pinned.path);
    if (found.uid !== 0 || (found.mode & WRITABLE_BY_OTHERS) !== 0) return;
    if (readdirSync(pinned.path).join("/") !== DATA_NAMES.member) return;
    const member = lstatSync(`${pinned.path}/${DATA_NAMES.member}`);
    if (member.isDirectory() && member.uid === uid) chownSync(pinned.path, uid, gid);
  } finally {
    pinned.close();
  }
}

/**
 * Only for root. The whole process has the rights of `owner` while `work` runs, which must use the
 * paths that it is given: they go through descriptors if that user cannot follow those of `place`,
 * as for a container's volume. Pass text that may hold them through `withRealPaths`.
 */
export async function asUser<P extends MemberPlace, T>(
  owner: Owner,
  place: P,
  work: (reached: P) => Promise<T>,
): Promise<T> {
  const reached = inReach(place, owner);
  const code = keepCodeInReach(owner);
  const becomeRoot = become(owner);
  try {
    return await work(reached);
  } catch (error) {
    // The explanation names the user, so it must be made now.
    const explained = explainFileError(error);
    explained.message = withRealPaths(explained.message);
    throw explained;
  } finally {
    becomeRoot();
    code?.[Symbol.dispose]();
  }
}

/** Returns the function that undoes it. */
function become({ uid, gid }: Owner): () => void {
  const own = { groups: process.getgroups?.() ?? [], gid: process.getegid?.() ?? 0 };
  process.setgroups?.([gid]);
  process.setegid?.(gid);
  process.seteuid?.(uid);
  return () => {
    process.seteuid?.(0);
    process.setegid?.(own.gid);
    process.setgroups?.(own.groups);
  };
}

/** The descriptors stay open until the command exits, since results and locks keep their paths. */
function inReach<P extends MemberPlace>(place: P, owner: Owner): P {
  const reach = (path: string): string => {
    const becomeRoot = become(owner);
    let isReached: boolean;
    try {
      isReached = unlessCode(["EACCES"], () => statSync(resolve(path))) !== undefined;
    } finally {
      becomeRoot();
    }
    // With the dot, the path is not taken for a link, and its parent can be synced.
    return isReached || !IS_LINUX ? path : `${pinDirectory(`${path}/`).path}/.`;
  };
  const directory = reach(place.directory);
  const wal = place.walDirectory;
  if (wal === undefined) return { ...place, directory };
  const inner = relative(place.directory, wal);
  if (directory !== place.directory && !inner.startsWith(".."))
    return { ...place, directory, walDirectory: `${directory}/${inner}` };
  const isUsers = statSync(wal, { throwIfNoEntry: false })?.uid === owner.uid;
  return { ...place, directory, walDirectory: isUsers ? reach(wal) : wal };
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
