/**
 * A log file or named pipe. It keeps working when a tool such as logrotate moves or truncates the
 * file, and can also rotate the file by size. All I/O is asynchronous, and opening a pipe never
 * waits for a reader.
 */
import { close, constants, fstat, open, type Stats } from "node:fs";
import { access, mkdir } from "node:fs/promises";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { respondsInTime } from "../files/hung-paths.ts";
import { failureOf } from "../system/host-error.ts";
import { createLike, type LogRotation, rotate, statOf, tidyBackups } from "./log-rotation.ts";

const { O_APPEND, O_CREAT, O_NONBLOCK, O_WRONLY } = constants;
const APPEND = O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK;
const ROTATION_RETRY_MS = 5_000;

export class LogFile {
  /**
   * Resolves when the old log files from all rotations so far have been compressed or deleted, as
   * configured. Never rejects.
   */
  tidied: Promise<void> = Promise.resolve();
  readonly path: string;
  readonly #rotation: LogRotation | undefined;
  readonly #onError: (error: Error) => void;
  /**
   * The promise of the file's first open. Cleared after a failure, so that the next write retries.
   */
  #opening: Promise<void> | undefined;
  /** The open file. For a named pipe, this stays undefined until the pipe has a reader. */
  #opened: { readonly descriptor: number; readonly stats: Stats } | undefined;
  readonly #errors = new Map<"rotate" | "reopen" | "tidy", Error>();
  #rotatesFromMs = 0;

  /** `onError` is called for each new `rotationError`. */
  constructor(path: string, rotation: LogRotation | undefined, onError: (error: Error) => void) {
    this.path = path;
    this.#rotation = rotation;
    this.#onError = onError;
  }

  /**
   * Opens the file now instead of at the first write, and rejects if that fails. Resolves to false
   * if the file system does not respond in time. Writes then wait until the file is open.
   */
  open(): Promise<boolean> {
    return respondsInTime(this.#openOnce());
  }

  /** Why the log is not rotated as it should be. Lines still go to the file that is open. */
  get rotationError(): Error | undefined {
    return this.#errors.values().next().value;
  }

  /**
   * Returns the descriptor for an append of `bytes` bytes, after rotating or reopening the file if
   * needed. The previous write must have finished. Rejects if there is nowhere to write.
   */
  async descriptorFor(bytes: number): Promise<number> {
    await this.#openOnce();
    try {
      const descriptor = await this.#follow(bytes);
      this.#errors.delete("reopen");
      return descriptor;
    } catch (error) {
      const descriptor = this.#opened?.descriptor;
      if (descriptor === undefined || (await promisify(fstat)(descriptor)).nlink === 0) throw error;
      this.#fail("reopen", error as Error);
      return descriptor;
    }
  }

  close(): void {
    if (this.#opened === undefined) return;
    close(this.#opened.descriptor, (error) => error && this.#onError(error));
    this.#opened = undefined;
  }

  #openOnce(): Promise<void> {
    this.#opening ??= this.#open().catch((error: unknown) => {
      this.#opening = undefined;
      throw error;
    });
    return this.#opening;
  }

  async #open(): Promise<void> {
    const { path } = this;
    if (this.#rotation !== undefined) await mkdir(dirname(path), { recursive: true });
    if ((await statOf(path))?.isFIFO() === true) return await access(path, constants.W_OK);
    const descriptor = await promisify(open)(path, APPEND, 0o600);
    this.#opened = { descriptor, stats: await promisify(fstat)(descriptor) };
  }

  async #follow(bytes: number): Promise<number> {
    let found = await statOf(this.path);
    if (found?.isFile() === true && (await this.#rotateIfFull(found, bytes))) {
      found = await statOf(this.path);
    }
    const opened = this.#opened;
    if (opened && found?.ino === opened.stats.ino && found.dev === opened.stats.dev) {
      return opened.descriptor;
    }
    if (found === undefined && opened?.stats.isFile() !== true) {
      throw new Error(`${this.path} is gone; create the named pipe again`);
    }
    if (found === undefined && opened !== undefined) {
      await createLike(this.path, await promisify(fstat)(opened.descriptor), "a");
    }
    const descriptor = await promisify(open)(this.path, APPEND, 0o600).catch((error: unknown) => {
      if (failureOf(error) !== "ENXIO") throw error;
      throw new Error(`no process reads the named pipe ${this.path}`, { cause: error });
    });
    this.close();
    this.#opened = { descriptor, stats: await promisify(fstat)(descriptor) };
    return descriptor;
  }

  async #rotateIfFull(found: Stats, bytes: number): Promise<boolean> {
    const rotation = this.#rotation;
    if (rotation === undefined || found.size === 0 || found.size + bytes <= rotation.sizeBytesMax) {
      this.#errors.delete("rotate");
      return false;
    }
    // Back off after a failed rotation. SIGHUP causes a call with 0 bytes, which retries at once.
    if (bytes > 0 && performance.now() < this.#rotatesFromMs) return false;
    try {
      const target = await rotate(this.path, found, rotation);
      this.#errors.delete("rotate");
      this.#rotatesFromMs = 0;
      this.tidied = this.tidied
        .then(() => tidyBackups(target, rotation))
        .then(
          () => void this.#errors.delete("tidy"),
          (error: Error) => this.#fail("tidy", error),
        );
      return true;
    } catch (error) {
      this.#rotatesFromMs = performance.now() + ROTATION_RETRY_MS;
      this.#fail("rotate", error as Error);
      return false;
    }
  }

  /**
   * Records a failed step. Repeated failures are reported only once, because logging the report
   * writes to this file and may fail again.
   */
  #fail(step: "rotate" | "reopen" | "tidy", error: Error): void {
    const isNew = !this.#errors.has(step);
    this.#errors.set(step, error);
    if (isNew) this.#onError(error);
  }
}
