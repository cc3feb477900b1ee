/**
 * Rotates a log file asynchronously. The settings and the names of the rotated files (called
 * backups) are the same as in etcd. The new file and the backups keep the old file's mode and
 * owner, and a symbolic link to the log stays valid.
 */
import { createReadStream, createWriteStream, type Stats } from "node:fs";
import { open, readdir, realpath, rename, rm, stat, truncate } from "node:fs/promises";
import { join, parse } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import { ignoring } from "#base";
import { failureOf } from "../system/host-error.ts";
import { isChownRefusal } from "../files/replace-file.ts";

export interface LogRotation {
  readonly sizeBytesMax: number;
  /** Backups older than this are deleted. 0 keeps them. */
  readonly ageMsMax: number;
  /** How many backups to keep. 0 keeps all. */
  readonly backupsMax: number;
  /** Use local time instead of UTC in the names of backups. */
  readonly isLocalTime: boolean;
  readonly isCompressed: boolean;
}

const STAMP = /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}$/;
const INTO_EXISTING = { flags: "r+", flush: true };

/**
 * Moves the contents of the log at `path` to a backup, and leaves an empty log. `found` holds the
 * log's current stats. Nothing may write to the log meanwhile. Resolves to the log's path with
 * symbolic links resolved.
 */
export async function rotate(path: string, found: Stats, rotation: LogRotation): Promise<string> {
  const target = await realpath(path);
  const backup = await freeBackupPath(target, rotation);
  const { dir, base } = parse(target);
  const next = join(dir, `.${base}.next`);
  await rm(next, { force: true });
  try {
    if (await createLike(next, found, "wx")) {
      await rename(target, backup);
      await rename(next, target);
    } else {
      // This user cannot give a new file the same owner, so copy and truncate the existing file.
      await pipeline(createReadStream(target), createWriteStream(next, INTO_EXISTING));
      await rename(next, backup);
      await truncate(target);
    }
  } catch (error) {
    await rm(next, { force: true });
    if (failureOf(error) !== "EBUSY") throw error;
    // Do not fall back to copying: the backup would be outside the mounted volume, and would be
    // lost with the container.
    throw new Error(`${target} is a mount point; mount its directory instead`, { cause: error });
  }
  return target;
}

/** Creates a file with the mode and owner of `model`. False if this user cannot set that owner. */
export async function createLike(path: string, model: Stats, flags: "a" | "wx"): Promise<boolean> {
  const file = await open(path, flags, 0o600);
  const tryChown = (uid: number, gid: number): Promise<boolean> =>
    file.chown(uid, gid).then(
      () => true,
      (error: unknown) => (isChownRefusal(error) ? false : Promise.reject(error as Error)),
    );
  try {
    const own = await file.stat();
    const hasGroup = own.gid === model.gid || (await tryChown(-1, model.gid));
    const mode = model.mode & (hasGroup ? 0o777 : 0o707);
    const hasOwner = own.uid === model.uid || (await tryChown(model.uid, -1));
    if ((own.mode & 0o777) !== mode) await file.chmod(hasOwner ? mode : mode | 0o600);
    return hasGroup && hasOwner;
  } finally {
    await file.close();
  }
}

/** Finds an unused backup name: "etcd.log" becomes "etcd-2026-01-02T15-04-05.000.log". */
async function freeBackupPath(target: string, { isLocalTime }: LogRotation): Promise<string> {
  const { dir, name, ext } = parse(target);
  for (let atMs = Date.now(); ; atMs += 1) {
    const offsetMs = isLocalTime ? new Date(atMs).getTimezoneOffset() * 60_000 : 0;
    const stamp = new Date(atMs - offsetMs).toISOString().slice(0, -1).replaceAll(":", "-");
    const path = join(dir, `${name}-${stamp}${ext}`);
    if (((await statOf(path)) ?? (await statOf(`${path}.gz`))) === undefined) return path;
  }
}

/**
 * Deletes old backups and compresses the rest, as configured. `target` is the result of `rotate`.
 */
export async function tidyBackups(target: string, rotation: LogRotation): Promise<void> {
  const { ageMsMax, backupsMax, isCompressed } = rotation;
  const { dir, name, ext } = parse(target);
  const isBackup = (file: string): boolean =>
    file.startsWith(`${name}-`) &&
    file.endsWith(ext) &&
    STAMP.test(file.slice(name.length + 1, file.length - ext.length));
  // Ignore any forward jump of the wall clock since the process started, so that such a jump does
  // not delete backups early.
  const nowMs = Math.min(Date.now(), performance.timeOrigin + performance.now());
  const files = await readdir(dir);
  const backups = [...new Set(files.map((file) => file.replace(/\.gz$/, "")))].filter(isBackup);
  for (const [newer, backup] of backups.sort().reverse().entries()) {
    const path = join(dir, backup);
    const packed = `${path}.gz`;
    const isPlain = files.includes(backup);
    const found = await stat(isPlain ? path : packed);
    const isOld = ageMsMax > 0 && nowMs - found.mtimeMs > ageMsMax;
    if ((backupsMax > 0 && newer >= backupsMax) || isOld) {
      await Promise.all([rm(path, { force: true }), rm(packed, { force: true })]);
    } else if (isCompressed && isPlain) {
      await rm(packed, { force: true });
      await createLike(packed, found, "wx");
      await pipeline(
        createReadStream(path),
        createGzip(),
        createWriteStream(packed, INTO_EXISTING),
      );
      await rm(path);
    }
  }
}

/** Returns the file's stats, or undefined if it does not exist. */
export function statOf(path: string): Promise<Stats | undefined> {
  return stat(path).catch(ignoring("ENOENT"));
}
