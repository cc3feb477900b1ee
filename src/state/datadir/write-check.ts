/** Periodically checks that a file can be created and synced in each of the given directories. */
import { errorText } from "#base";
import type { Disk } from "#io";
import { entryName } from "./layout.ts";

/** The interval between checks. It is long because each check costs a sync per directory. */
const PERIOD_MS = 15_000;
/**
 * The shorter interval after a failure, so that the finding clears soon after the disk recovers.
 */
const RETRY_MS = 2_000;
/** A check that has been running this long is reported as a failure until it completes. */
const HUNG_MS = 10_000;
const CONTENT = Buffer.alloc(512);

export class WriteCheck {
  readonly #disk: Disk;
  readonly #directories: readonly string[];
  #dueAtMs: number;
  #failure: string | undefined;
  #running: { directory: string; readonly sinceMs: number } | undefined;
  #done: Promise<void> = Promise.resolve();

  /** The first check is made at the first tick from `dueAtMs` on. */
  constructor(disk: Disk, directories: readonly string[], dueAtMs: number) {
    this.#disk = disk;
    this.#directories = directories;
    this.#dueAtMs = dueAtMs;
  }

  /** Describes a hung check, or else the last check's failure. Undefined if there is neither. */
  problem(nowMs: number): string | undefined {
    const { directory, sinceMs = nowMs } = this.#running ?? {};
    if (nowMs - sinceMs < HUNG_MS) return this.#failure;
    return `a write in ${directory} has not completed in ${HUNG_MS / 1000} s`;
  }

  /** Starts a check if one is due. Only one runs at a time, so a hung disk holds one thread. */
  tick(nowMs: number): void {
    if (this.#running === undefined && nowMs >= this.#dueAtMs) this.#done = this.#check(nowMs);
  }

  /** Resolves when no check is running. */
  idle(): Promise<void> {
    return this.#done;
  }

  async #check(nowMs: number): Promise<void> {
    const running = { directory: "", sinceMs: nowMs };
    this.#running = running;
    try {
      for (const directory of this.#directories) {
        running.directory = directory;
        await this.#write(directory);
      }
      this.#failure = undefined;
    } catch (error) {
      this.#failure = errorText(error);
    }
    this.#dueAtMs = nowMs + (this.#failure === undefined ? PERIOD_MS : RETRY_MS);
    this.#running = undefined;
  }

  async #write(directory: string): Promise<void> {
    const disk = this.#disk;
    const path = `${directory}/${entryName("writeCheck")}`;
    // A crash may have left the file behind.
    if (await disk.exists(path)) await disk.remove(path);
    // A name that comes and goes makes `cp`, `tar` and `rsync` of the directory fail.
    const unnamed = await disk.openUnnamed?.(directory);
    const file = unnamed ?? (await disk.open(path, "create"));
    try {
      await file.write(CONTENT, 0);
      await file.sync();
    } finally {
      await file.close();
      if (unnamed === undefined) await disk.remove(path);
    }
  }
}
