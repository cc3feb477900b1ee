/** Turns a file system error into one line for an operator: the path, the cause and the remedy. */
import { accessSync, constants, statfsSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { humanBytes } from "#base";
import { DiskTooFull } from "#io";
import { HostError } from "../system/host-error.ts";
import { mountPointOf } from "./mounts.ts";

/**
 * Explains one error code. `existing` is the path that failed or, if this user cannot see that
 * path, its nearest visible ancestor.
 */
type Explain = (existing: string) => string;

const EXPLANATIONS: Readonly<Record<string, Explain>> = {
  EACCES: (existing) => `permission denied; ${permissionAdvice(existing)}`,
  EPERM: (existing) =>
    `operation not permitted; check for an immutable attribute (lsattr -d ${existing}) and for ` +
    "security policies such as SELinux or a systemd sandbox",
  EROFS: (existing) =>
    `the file system mounted at ${mountPointOf(existing)} is read-only; mount it read-write ` +
    "(under systemd, add the path to ReadWritePaths), or use another directory",
  ENOSPC: (existing) => {
    const { bavail, frsize, files, ffree } = statfsSync(existing);
    const left = files > 0 && ffree === 0 ? "no inodes" : humanBytes(bavail * frsize);
    return (
      `no space left on the file system mounted at ${mountPointOf(existing)} (${left} free now); ` +
      "free up space or enlarge the volume, then try again"
    );
  },
  EDQUOT: () => "disk quota exceeded; raise this user's quota or free up space, then try again",
  EFBIG: () => "file too large; raise the file size limit (ulimit -f, LimitFSIZE)",
  EBUSY: () => "a mount point cannot be renamed or removed; mount the volume on its parent instead",
  EXDEV: () =>
    "it cannot be moved to another file system; mount one volume for the whole directory",
  ENOENT: (existing) =>
    `no such file or directory; check the path below ${existing}, and that its volume is mounted`,
  ENOTDIR: (existing) => `${existing} is not a directory; move it away, or use another path`,
  EEXIST: () => "a file of that name exists; move it away, or use another path",
  EISDIR: () => "it is a directory, but a file is expected; check the path",
  ELOOP: () => "too many levels of symbolic links; correct the link",
  ENAMETOOLONG: () => "file name too long; use a shorter path",
  EMFILE: () => "too many open files; raise the limit (ulimit -n, LimitNOFILE)",
  EIO: () => "input/output error; the disk may be failing: check the kernel log (dmesg)",
  ENOLCK: () => "the file system does not support locks; enable locking on it, or use a local disk",
};

/**
 * A HostError if `error` or one of its causes comes from the file system, and otherwise `error`
 * itself. `fallbackPath` is used if the error carries no path, as is the case for a failed write.
 */
export function explainFileError(error: unknown, fallbackPath?: string): Error {
  if (!(error instanceof Error)) return new Error(String(error));
  if (error instanceof HostError) return error;
  for (let cause: unknown = error; cause instanceof Error; cause = cause.cause) {
    const { code = "", syscall, path = fallbackPath } = cause as NodeJS.ErrnoException;
    const explain = EXPLANATIONS[code];
    // Skip socket and S3 errors, which use some of the same codes.
    if (explain === undefined || path === undefined || "address" in cause || "url" in cause)
      continue;
    const verb = VERBS[syscall ?? "write"] ?? syscall ?? "write";
    const need =
      cause instanceof DiskTooFull ? `it needs about ${humanBytes(cause.neededBytes)}; ` : "";
    return new HostError(
      `cannot ${verb} ${path} (${code}): ${need}${explain(nearestExisting(path))}`,
      error,
    );
  }
  return error;
}

/** System calls whose names do not read as verbs. */
const VERBS: Readonly<Record<string, string>> = {
  mkdir: "create",
  scandir: "list",
  opendir: "list",
  stat: "access",
  lstat: "access",
  rmdir: "remove",
  unlink: "remove",
  ftruncate: "resize",
  fsync: "sync",
  fdatasync: "sync",
};

function nearestExisting(path: string): string {
  let at = resolve(path);
  while (!isVisible(at) && at !== dirname(at)) at = dirname(at);
  return at;
}

function permissionAdvice(existing: string): string {
  // If the file itself is accessible, its directory must have denied a rename or removal.
  const culprit = isFullyAccessible(existing) ? dirname(existing) : existing;
  const stats = statSync(culprit);
  const uid = process.geteuid?.();
  const mode = (stats.mode & 0o7777).toString(8).padStart(4, "0");
  const found =
    `${culprit} has owner ${stats.uid}:${stats.gid} and mode ${mode}, ` +
    `and this process runs as uid ${uid}`;
  if (isFullyAccessible(culprit)) return `${found}: check for security policies such as SELinux`;
  if (stats.uid === uid) return `${found}: run chmod u+rwX ${culprit}`;
  // Do not suggest chown on this very path: it may be a system directory such as /var/lib.
  return (
    `${found}: run as its owner, with sudo -u. Or, if no service runs as that owner, give this ` +
    `user the files (chown -R ${uid} <directory>), creating the directory first if it is missing`
  );
}

function isFullyAccessible(path: string): boolean {
  const { R_OK, W_OK, X_OK } = constants;
  try {
    accessSync(path, R_OK | W_OK | (statSync(path).isDirectory() ? X_OK : 0));
    return true;
  } catch (error) {
    // Only EACCES means that permission is missing. Other errors, such as a read-only mount, have
    // nothing to do with this path's permissions.
    return (error as NodeJS.ErrnoException).code !== "EACCES";
  }
}

/** Unlike `existsSync`, this has the rights of the user that root has become. */
function isVisible(path: string): boolean {
  try {
    return statSync(path, { throwIfNoEntry: false }) !== undefined;
  } catch {
    // The caller is explaining this very error.
    return false;
  }
}
