/** A log file that is rotated by size, with the settings and backup names of etcd's rotation. */
import {
  closeSync,
  createReadStream,
  createWriteStream,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  renameSync,
} from "node:fs";
import { readdir, rm, stat } from "node:fs/promises";
import { join, parse } from "node:path";
import { pipeline } from "node:stream/promises";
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
  #bytes: number;
  #isFailing = false;

  /** Throws if the file cannot be opened. After a later error, logging continues unrotated. */
  constructor(path: string, rotation: LogRotation, onError: (error: Error) => void) {
    this.#path = path;
    this.#rotation = rotation;
    this.#onError = onError;
    mkdirSync(parse(path).dir || ".", { recursive: true });
    this.#descriptor = openSync(path, "a", 0o600);
    this.#bytes = fstatSync(this.#descriptor).size;
  }

  /** The descriptor to append `bytes` to. The previous write must have finished. */
  descriptorFor(bytes: number): number {
    if (this.#bytes > 0 && this.#bytes + bytes > this.#rotation.sizeBytesMax) {
      // Reset the size even if rotation fails, so that it is retried only after another full file.
      this.#bytes = 0;
      try {
        this.#rotate();
        this.#isFailing = false;
      } catch (error) {
        // Report only the first failure: the report is logged, which may trigger another rotation.
        if (!this.#isFailing) this.#onError(error as Error);
        this.#isFailing = true;
      }
    }
    this.#bytes += bytes;
    return this.#descriptor;
  }

  #rotate(): void {
    let atMs = Date.now();
    while (["", ".gz"].some((end) => existsSync(this.#backupPath(atMs) + end))) atMs += 1;
    if (existsSync(this.#path)) renameSync(this.#path, this.#backupPath(atMs));
    const previous = this.#descriptor;
    this.#descriptor = openSync(this.#path, "a", 0o600);
    closeSync(previous);
    this.tidied = this.tidied.then(() => this.#tidy()).catch(this.#onError);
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
