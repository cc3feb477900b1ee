/**
 * A log file that is rotated by size, with the settings and backup names of etcd's rotation. It
 * follows a tool such as logrotate, which moves or truncates the file. Only the constructor blocks.
 */
import { close, createReadStream, createWriteStream, fstatSync, mkdirSync } from "node:fs";
import { fstat, open, openSync, type Stats } from "node:fs";
import { readdir, rename, rm, stat } from "node:fs/promises";
import { join, parse } from "node:path";
import { pipeline } from "node:stream/promises";
import { promisify } from "node:util";
import { createGzip } from "node:zlib";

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

export class RotatingFile {
  /** Settles when the backups made so far are compressed and pruned. Never rejects. */
  tidied: Promise<void> = Promise.resolve();
  readonly #path: string;
  readonly #rotation: LogRotation;
  readonly #onError: (error: Error) => void;
  #descriptor: number;
  #inode: number;
  /** After a failed rotation: the size at which it is tried again. */
  #retryBytes = 0;

  /** Throws if the file cannot be opened. After a failed rotation, logging continues unrotated. */
  constructor(path: string, rotation: LogRotation, onError: (error: Error) => void) {
    this.#path = path;
    this.#rotation = rotation;
    this.#onError = onError;
    mkdirSync(parse(path).dir || ".", { recursive: true });
    this.#descriptor = openSync(path, "a", 0o600);
    this.#inode = fstatSync(this.#descriptor).ino;
  }

  /**
   * The descriptor to append `bytes` to. The previous write must have finished. Rejects if the file
   * is gone and cannot be created.
   */
  async descriptorFor(bytes: number): Promise<number> {
    const stats = await statOf(this.#path);
    const sizeMax = Math.max(this.#rotation.sizeBytesMax, this.#retryBytes);
    const isFull = stats?.isFile() === true && stats.size > 0 && stats.size + bytes > sizeMax;
    const isRotated = isFull && (await this.#rotate(stats.size));
    if (isRotated || stats?.ino !== this.#inode) await this.#reopen();
    return this.#descriptor;
  }

  close(): void {
    close(this.#descriptor, (error) => error && this.#onError(error));
  }

  async #reopen(): Promise<void> {
    const descriptor = await promisify(open)(this.#path, "a", 0o600);
    this.close();
    this.#descriptor = descriptor;
    this.#inode = (await promisify(fstat)(descriptor)).ino;
  }

  async #rotate(size: number): Promise<boolean> {
    const isTaken = async (path: string) => (await statOf(path)) ?? (await statOf(`${path}.gz`));
    try {
      let atMs = Date.now();
      while (await isTaken(this.#backupPath(atMs))) atMs += 1;
      await rename(this.#path, this.#backupPath(atMs));
    } catch (error) {
      // Report only the first failure: the report is logged, which may trigger another rotation.
      if (this.#retryBytes === 0) this.#onError(error as Error);
      this.#retryBytes = size + this.#rotation.sizeBytesMax;
      return false;
    }
    this.#retryBytes = 0;
    this.tidied = this.tidied.then(() => this.#tidy()).catch(this.#onError);
    return true;
  }

  /** "etcd.log" becomes "etcd-2026-01-02T15-04-05.000.log". */
  #backupPath(atMs: number): string {
    const { dir, name, ext } = parse(this.#path);
    const offsetMs = this.#rotation.isLocalTime ? new Date(atMs).getTimezoneOffset() * 60_000 : 0;
    const stamp = new Date(atMs - offsetMs).toISOString().slice(0, -1).replaceAll(":", "-");
    return join(dir, `${name}-${stamp}${ext}`);
  }

  async #tidy(): Promise<void> {
    const { ageMsMax, backupsMax, isCompressed } = this.#rotation;
    const { dir, name, ext } = parse(this.#path);
    const isBackup = (file: string): boolean =>
      file.startsWith(`${name}-`) &&
      file.endsWith(ext) &&
      STAMP.test(file.slice(name.length + 1, file.length - ext.length));
    const files = await readdir(dir || ".");
    const backups = [...new Set(files.map((file) => file.replace(/\.gz$/, "")))].filter(isBackup);
    for (const [newer, backup] of backups.sort().reverse().entries()) {
      const path = join(dir, backup);
      const isPlain = files.includes(backup);
      const ageMs = Date.now() - (await stat(isPlain ? path : `${path}.gz`)).mtimeMs;
      if ((backupsMax > 0 && newer >= backupsMax) || (ageMsMax > 0 && ageMs > ageMsMax)) {
        await Promise.all([rm(path, { force: true }), rm(`${path}.gz`, { force: true })]);
      } else if (isCompressed && isPlain) {
        const target = createWriteStream(`${path}.gz`, { mode: 0o600 });
        await pipeline(createReadStream(path), createGzip(), target);
        await rm(path);
      }
    }
  }
}

/** Undefined if there is no such file. */
async function statOf(path: string): Promise<Stats | undefined> {
  try {
    return await stat(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}
