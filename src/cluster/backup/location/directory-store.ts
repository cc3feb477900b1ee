/**
 * Implements ObjectStore on a local directory. A file is written under a temporary name that
 * listings omit, and is renamed once it has been synced and read back.
 */
import { crc32 } from "node:zlib";
import { closing, codeOf, ignoring, parentOf } from "#base";
import { writeChunks } from "#datadir";
import { DATA_NAMES, type Disk, type ObjectListing, type ObjectStore } from "#io";
import { forEachInSlices } from "./in-slices.ts";
import { PART_SUFFIX, readCompressedName, readLineageName, readName } from "../format/names.ts";

const READ_BYTES = 1024 * 1024;

export class DirectoryStore implements ObjectStore {
  readonly disk: Disk;
  readonly #root: string;

  constructor(disk: Disk, root: string) {
    this.disk = disk;
    this.#root = root;
  }

  describe(name: string): string {
    return name === "" ? this.#root : `${this.#root}/${name}`;
  }

  exists(name: string): Promise<boolean> {
    return this.disk.exists(this.describe(name));
  }

  /**
   * The file's size in bytes. Undefined if the file is missing, or is unreadable because its member
   * runs as another user.
   */
  async sizeOf(name: string): Promise<number | undefined> {
    const opening = this.disk.open(this.describe(name), "read");
    return closing(opening, (file) => file.size()).catch(ignoring("ENOENT", "EACCES"));
  }

  /** Creates `directory` durably. Files can only be written to a directory that exists. */
  async makeDirectory(directory: string): Promise<void> {
    const path = this.describe(directory);
    await this.disk.makeDirectory(path, 0o700);
    for (const made of [this.#root, path]) await this.disk.syncDirectory(parentOf(made));
  }

  /**
   * Lists a directory, treating a missing one as empty. Rejects for a broken symbolic link, whose
   * target volume may not be mounted.
   */
  async list(directory: string, after = ""): Promise<ObjectListing> {
    const objects: { name: string }[] = [];
    const others: string[] = [];
    await forEachInSlices(this, await this.#namesIn(directory), (name) => {
      if (name <= after || name === DATA_NAMES.lostAndFound || name.endsWith(PART_SUFFIX)) return;
      objects.push({ name });
      if (!(readName(name) ?? readLineageName(name) ?? readCompressedName(name))) others.push(name);
    });
    const directories: string[] = [];
    for (const name of others) {
      if (!(await this.#isFile(`${this.describe(directory)}/${name}`))) directories.push(name);
    }
    return { objects: objects.filter(({ name }) => !directories.includes(name)), directories };
  }

  async pause(): Promise<void> {
    await this.disk.pause?.();
  }

  async #namesIn(directory: string): Promise<string[]> {
    const path = this.describe(directory);
    try {
      return await (this.disk.listInSlices?.(path) ?? this.disk.list(path));
    } catch (error) {
      if (codeOf(error) !== "ENOENT") throw error;
      if (directory === "") return [];
      const slash = directory.lastIndexOf("/");
      const siblings = await this.#namesIn(directory.slice(0, Math.max(0, slash)));
      if (siblings.includes(directory.slice(slash + 1))) throw error;
      return [];
    }
  }

  /**
   * Whether `path` is a file. An unreadable entry is treated as a directory, so that the later
   * attempt to list it reports the error.
   */
  #isFile(path: string): Promise<boolean> {
    // Listing a path below a file fails with ENOTDIR. This avoids reading a large directory.
    return this.disk.list(`${path}/${PART_SUFFIX}`).then(
      () => false,
      (error: unknown) => codeOf(error) === "ENOTDIR",
    );
  }

  read(name: string, offset = 0): AsyncIterable<Uint8Array> {
    return readChunks(this.disk, this.describe(name), offset);
  }

  write(name: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    return this.writeVerified(name, chunks);
  }

  /**
   * Writes a file with a custom check in place of the default read-back. `verify` is called with
   * the path of the synced temporary file.
   */
  async writeVerified(
    name: string,
    chunks: AsyncIterable<Uint8Array>,
    verify?: (path: string) => Promise<void>,
  ): Promise<void> {
    const disk = this.disk;
    const path = this.describe(name);
    const part = partPathOf(path);
    let checksum = 0;
    async function* summed(): AsyncGenerator<Uint8Array> {
      for await (const chunk of chunks) {
        checksum = crc32(chunk, checksum);
        yield chunk;
      }
    }
    try {
      await writeChunks(disk, part, verify === undefined ? summed() : chunks);
      await (verify === undefined ? this.#readBack(part, checksum) : verify(part));
      await disk.rename(part, path);
      await disk.syncDirectory(parentOf(path));
    } catch (error) {
      // Ignore a failed cleanup, so that the original error is reported. The next write or startup
      // removes the leftover file.
      await disk.remove(part).catch(() => undefined);
      throw error;
    }
  }

  async #readBack(path: string, wanted: number): Promise<void> {
    let found = 0;
    for await (const chunk of readChunks(this.disk, path, 0)) found = crc32(chunk, found);
    if (found === wanted) return;
    throw new Error(`${path} differs from what was written to it; check the disk`);
  }

  async remove(name: string): Promise<void> {
    await this.disk.remove(this.describe(name)).catch(ignoring("ENOENT"));
  }

  async removeUnfinished(directory: string, onRemoved?: (path: string) => void): Promise<void> {
    for (const name of await this.#namesIn(directory)) {
      if (!name.endsWith(PART_SUFFIX)) continue;
      const path = `${this.describe(directory)}/${name}`;
      await this.disk.remove(path);
      onRemoved?.(path);
    }
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

/**
 * The temporary path under which a file is written. All snapshots share one temporary name and all
 * WAL files another, so that interrupted writes never pile up.
 */
function partPathOf(path: string): string {
  const kind = readName(path.slice(path.lastIndexOf("/") + 1))?.kind;
  if (kind === undefined) return path + PART_SUFFIX;
  return `${parentOf(path)}/${kind === "snapshot" ? "image" : "log"}${PART_SUFFIX}`;
}

/** Streams a file, in chunks that the caller owns. */
async function* readChunks(disk: Disk, path: string, offset: number): AsyncGenerator<Uint8Array> {
  const file = await disk.open(path, "read");
  try {
    const sizeBytes = await file.size();
    for (let at = offset; at < sizeBytes;) {
      const bytes = Buffer.allocUnsafeSlow(Math.min(READ_BYTES, sizeBytes - at));
      const count = await file.read(bytes, at);
      if (count === 0) return;
      at += count;
      yield bytes.subarray(0, count);
    }
  } finally {
    await file.close();
  }
}
