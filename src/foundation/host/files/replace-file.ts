/**
 * Replaces a file that the operator may have set up, and keeps its mode, owner and place: a
 * symbolic link stays a link, and a file that is a mount point stays mounted. All calls are
 * synchronous.
 */
import { closeSync, copyFileSync, fchmodSync, fchownSync, fstatSync, fsyncSync } from "node:fs";
import { lstatSync, openSync, readlinkSync, realpathSync, renameSync, rmSync } from "node:fs";
import { type Stats, statSync, writeFileSync } from "node:fs";
import { dirname, isAbsolute, resolve } from "node:path";
import { failureOf, HostError } from "../system/host-error.ts";

/** The most symbolic links that are followed for one path, as in the kernel. */
const LINKS_MAX = 40;
const GROUP_BITS = 0o070;
/** The mode bits of a shared directory such as /tmp: sticky, and writable by all users. */
const SHARED_DIRECTORY = 0o1002;

export interface DraftOptions {
  /** The mode if there is no file yet, before the umask. */
  readonly mode: number;
  /** Appended to the target's name to name the temporary file. The default is ".tmp". */
  readonly suffix?: string;
  /** Use the temporary file as a lock against other writers: fail with EEXIST if it exists. */
  readonly isLock?: boolean;
  /** False if the contents need not survive a power loss. */
  readonly isSynced?: boolean;
}

/**
 * A temporary file that will replace its target. Write to `descriptor`, then call `commit`.
 * Disposing of a draft that was not committed deletes it.
 */
export class FileDraft implements Disposable {
  readonly descriptor: number;
  /** An error message, set if this user cannot give the new file the old owner and group. */
  readonly ownerProblem: string | undefined;
  readonly #target: string;
  readonly #path: string;
  readonly #isSynced: boolean;
  #isDiscardable = true;

  constructor(path: string, { mode, suffix = ".tmp", isLock, isSynced = true }: DraftOptions) {
    this.#target = followLinks(path);
    this.#path = this.#target + suffix;
    this.#isSynced = isSynced;
    const model = modelAt(this.#target);
    // Remove any leftover temporary file and create it exclusively ("wx"), so as not to follow a
    // symbolic link that someone planted in a shared directory.
    if (isLock !== true) rmSync(this.#path, { force: true });
    this.descriptor = openSync(this.#path, "wx", model === undefined ? mode : 0o600);
    try {
      if (model !== undefined && !copyAccess(model, this.descriptor)) {
        const owner = `${model.uid}:${model.gid}`;
        this.ownerProblem = `only root can keep the owner and group of ${path} (${owner})`;
      }
    } catch (error) {
      this[Symbol.dispose]();
      throw error;
    }
  }

  /** Writes the whole draft, so that a full disk is detected before any file is replaced. */
  write(text: string): void {
    writeFileSync(this.descriptor, text);
    if (this.#isSynced) fsyncSync(this.descriptor);
  }

  /** Replaces the target atomically, unless it is a mount point, which can only be overwritten. */
  commit(): void {
    if (this.#isSynced) fsyncSync(this.descriptor);
    try {
      renameSync(this.#path, this.#target);
    } catch (error) {
      if (failureOf(error) !== "EBUSY") throw error;
      return this.#overwrite();
    }
    this.#isDiscardable = false;
    if (this.#isSynced) syncDirectory(dirname(this.#target));
  }

  #overwrite(): void {
    // Test for write access first, so that a read-only mount fails while the file is still intact.
    closeSync(openSync(this.#target, "r+"));
    try {
      copyFileSync(this.#path, this.#target);
      if (this.#isSynced) syncPath(this.#target);
    } catch (error) {
      this.#isDiscardable = false;
      throw new HostError(
        `${this.#target} is a mount point, and overwriting it failed (${failureOf(error)}); ` +
          `its new contents are in ${this.#path}`,
        error,
      );
    }
  }

  [Symbol.dispose](): void {
    closeSync(this.descriptor);
    if (this.#isDiscardable) rmSync(this.#path, { force: true });
  }
}

/** Replaces a file that Holdfast manages. Succeeds even if the old owner cannot be preserved. */
export function replaceFile(path: string, text: string, options: DraftOptions): void {
  const draft = new FileDraft(path, options);
  try {
    writeFileSync(draft.descriptor, text);
    draft.commit();
  } finally {
    draft[Symbol.dispose]();
  }
}

/** Follows symbolic links from `path` to their final target, which need not exist yet. */
function followLinks(path: string): string {
  let at = path;
  for (let count = 0; count < LINKS_MAX; count += 1) {
    const link = lstatSync(at, { throwIfNoEntry: false });
    if (link?.isSymbolicLink() !== true) return at;
    const text = readlinkSync(at);
    const next = isAbsolute(text) ? text : resolve(realpathSync(dirname(at)), text);
    // Follow another user's link only if that user also owns its target. Otherwise a service could
    // plant a link in its own directory, and trick root into overwriting any file.
    const { uid } = lstatSync(next, { throwIfNoEntry: false }) ?? statSync(dirname(next));
    if (!isTrusted(link.uid) && link.uid !== uid) {
      throw new HostError(
        `${at} is a symbolic link owned by user ${link.uid}, who does not own its target ` +
          `${next}; use the target's path directly, or remove the link`,
      );
    }
    at = next;
  }
  throw new HostError(`${path} leads through too many symbolic links`);
}

/**
 * The stats of the existing file, whose mode and owner the new file gets. Another user's file in a
 * shared directory such as /tmp is ignored, because anyone could have planted it.
 */
function modelAt(target: string): Stats | undefined {
  const found = statSync(target, { throwIfNoEntry: false });
  if (found === undefined) return undefined;
  if (!found.isFile()) throw new HostError(`${target} is not a regular file`);
  const isShared = (statSync(dirname(target)).mode & SHARED_DIRECTORY) === SHARED_DIRECTORY;
  return isShared && !isTrusted(found.uid) ? undefined : found;
}

function isTrusted(uid: number): boolean {
  return uid === 0 || uid === process.geteuid?.();
}

/**
 * Applies a mode, owner and group to the open file. Returns false if the owner or group could not
 * be set. If the group could not be set, the group permissions are cleared.
 */
function copyAccess({ uid, gid, mode }: Stats, descriptor: number): boolean {
  const own = fstatSync(descriptor);
  const hasGroup = own.gid === gid || tryChown(descriptor, -1, gid);
  const wanted = mode & 0o777 & (hasGroup ? ~0 : ~GROUP_BITS);
  if ((own.mode & 0o777) !== wanted) fchmodSync(descriptor, wanted);
  return (own.uid === uid || tryChown(descriptor, uid, -1)) && hasGroup;
}

function tryChown(descriptor: number, uid: number, gid: number): boolean {
  try {
    fchownSync(descriptor, uid, gid);
    return true;
  } catch (error) {
    if (isChownRefusal(error)) return false;
    throw error;
  }
}

/** Whether chown was not allowed. EINVAL means that the user namespace does not map the ID. */
export function isChownRefusal(error: unknown): boolean {
  return ["EPERM", "EINVAL"].includes(failureOf(error));
}

/** A directory that may be written but not read, such as a drop box, cannot be synced. */
function syncDirectory(path: string): void {
  try {
    syncPath(path);
  } catch (error) {
    if (failureOf(error) !== "EACCES") throw error;
  }
}

function syncPath(path: string): void {
  const descriptor = openSync(path, "r");
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
