/**
 * Records the size of each backup file when this member wrote or first listed it. The member cannot
 * verify the content of a compressed or encrypted file, but can detect that the file has shrunk.
 *
 * The sizes are saved in the data directory, one line `<bytes> <path>` per backup file. Errors on
 * this sizes file are only logged, because no backup depends on it.
 */
import { closing, errorText, ignoring } from "#base";
import { writeWhole } from "#datadir";
import { forEachInSlices } from "../location/in-slices.ts";
import type { BackupParts } from "../types.ts";

export class FileSizes {
  readonly #parts: Pick<BackupParts, "sizesFile" | "logger">;
  readonly #sizes = new Map<string, number>();
  #loading: Promise<void> | undefined;
  #unsaved = "";
  /**
   * The current length of the sizes file. Undefined if the file must be rewritten, because it may
   * end in a partial line.
   */
  #saved: { bytes: number; lines: number } | undefined;
  #isFailing = false;

  constructor(parts: Pick<BackupParts, "sizesFile" | "logger">) {
    this.#parts = parts;
  }

  /** The recorded size of each backup file, by its path in the location. */
  async all(): Promise<ReadonlyMap<string, number>> {
    await (this.#loading ??= this.#load());
    return this.#sizes;
  }

  record(path: string, bytes: number): void {
    this.#sizes.set(path, bytes);
    this.#unsaved += `${bytes} ${path}\n`;
  }

  forget(path: string): void {
    this.#sizes.delete(path);
  }

  /** Writes the sizes to disk. Never rejects. Calls must not overlap. */
  async save(): Promise<void> {
    const sizes = await this.all();
    const { sizesFile } = this.#parts;
    const [added, saved] = [this.#unsaved, this.#saved];
    this.#unsaved = "";
    if (sizesFile === undefined || added === "") return;
    const { disk, path } = sizesFile;
    this.#saved = undefined;
    try {
      if (saved === undefined || saved.lines > 2 * sizes.size) {
        const lines: string[] = [];
        await forEachInSlices(disk, sizes, ([name, size]) => lines.push(`${size} ${name}\n`));
        const bytes = Buffer.from(lines.join(""));
        await writeWhole(disk, path, bytes);
        this.#saved = { bytes: bytes.length, lines: sizes.size };
      } else {
        const bytes = Buffer.from(added);
        await closing(disk.open(path, "write"), (file) => file.writeDurable(bytes, saved.bytes));
        const lines = saved.lines + added.split("\n").length - 1;
        this.#saved = { bytes: saved.bytes + bytes.length, lines };
      }
      this.#isFailing = false;
    } catch (error) {
      this.#warn(error);
    }
  }

  async #load(): Promise<void> {
    const { sizesFile } = this.#parts;
    if (sizesFile === undefined) return;
    try {
      const bytes = await sizesFile.disk.readFile(sizesFile.path).catch(ignoring("ENOENT"));
      const lines = bytes?.toString().matchAll(/^(\d+) (.+)\n/gm) ?? [];
      await forEachInSlices(sizesFile.disk, lines, ([, size, path = ""]) => {
        if (!this.#sizes.has(path)) this.#sizes.set(path, Number(size));
      });
    } catch (error) {
      this.#warn(error);
    }
  }

  #warn(error: unknown): void {
    const { logger, sizesFile } = this.#parts;
    if (!this.#isFailing) {
      logger.warn(
        "cannot keep the sizes of the backup files; one that is cut short during a restart may " +
          "go unnoticed",
        { path: sizesFile?.path, error: errorText(error) },
      );
    }
    this.#isFailing = true;
  }
}
