/**
 * Implements `Disk` on the real file system.
 * Every call is one round trip through the thread pool. So is a durable write: it uses a second
 * descriptor opened with O_DSYNC, which writes and syncs in one system call. For 512 B writes to a
 * preallocated file, this measured 0.14 to 0.16 ms, against 0.15 to 0.23 ms for a write followed by
 * fdatasync.
 * Systems other than Linux use write and fdatasync. They cannot reopen a renamed file, and on macOS
 * only Node's fdatasync flushes the drive's cache; O_DSYNC does not.
 */
import * as fs from "node:fs";
import { dirname } from "node:path";
import { ignoring } from "#base";
import { type Disk, diskSpaceOf, type OpenFile } from "#io";
import { IS_LINUX, isHostRoot } from "#native";
import { listInSlices } from "./list-in-slices.ts";

const DURABLE = fs.constants.O_WRONLY | fs.constants.O_DSYNC;
/** O_TMPFILE, for which Node has no constant. */
const UNNAMED = 0o20000000 | fs.constants.O_DIRECTORY | fs.constants.O_RDWR;

type Done = (error: Error | null) => void;

/** Runs a callback-style call as a promise, and adds `path` to its error. */
function settle(path: string, run: (done: Done) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    run((error) =>
      error === null || error === undefined ? resolve() : reject(withPath(error, path)),
    );
  });
}

function openDescriptor(path: string, flags: number): Promise<number> {
  return new Promise((resolve, reject) => {
    fs.open(path, flags, 0o600, (error, descriptor) =>
      error ? reject(error) : resolve(descriptor),
    );
  });
}

/** Retries short writes, which happen for example when a signal arrives. */
function writeAll(fd: number, bytes: Uint8Array, from: number, offset: number, done: Done): void {
  fs.write(fd, bytes, from, bytes.length - from, offset, (error, written) => {
    if (error) done(error);
    else if (from + written === bytes.length) done(null);
    else if (written === 0) done(new Error(`write at offset ${offset} made no progress`));
    else writeAll(fd, bytes, from + written, offset + written, done);
  });
}

/** A second descriptor for the same file with other flags, opened on first use. */
class Reopened {
  /** The second file descriptor; -1 until `open` has succeeded. */
  descriptor = -1;
  readonly #paths: readonly [string, string];
  readonly #flags: number;
  #opening: Promise<void> | undefined;

  constructor(path: string, descriptor: number, flags: number) {
    // Try /proc/self/fd before the path: the file may have been renamed since it was opened.
    this.#paths = [`/proc/self/fd/${descriptor}`, path];
    this.#flags = flags;
  }

  open(): Promise<void> {
    const [first, second] = this.#paths;
    this.#opening ??= openDescriptor(first, this.#flags)
      .catch((error: NodeJS.ErrnoException) => {
        // EINVAL means unsupported flags, so retrying by path (which may be stale) would not help.
        if (error.code === "EINVAL") throw error;
        return openDescriptor(second, this.#flags);
      })
      .then((descriptor) => void (this.descriptor = descriptor));
    return this.#opening;
  }

  async close(): Promise<void> {
    // Wait for a pending open, and ignore its error, which the caller of `open` has received.
    await this.#opening?.catch(() => undefined);
    if (this.descriptor >= 0)
      await settle(this.#paths[1], (done) => fs.close(this.descriptor, done));
  }
}

class HostFile implements OpenFile {
  readonly path: string;
  readonly #descriptor: number;
  readonly #durable: Reopened;
  readonly #uncached: Reopened;
  readonly #uncachedReads: Reopened;
  #isUncachedRefused = !IS_LINUX;

  constructor(path: string, descriptor: number) {
    this.path = path;
    this.#descriptor = descriptor;
    this.#durable = new Reopened(path, descriptor, DURABLE);
    this.#uncached = new Reopened(path, descriptor, DURABLE | fs.constants.O_DIRECT);
    this.#uncachedReads = new Reopened(path, descriptor, fs.constants.O_DIRECT);
  }

  write(bytes: Uint8Array, offset: number): Promise<void> {
    if (bytes.length === 0) return Promise.resolve();
    return settle(this.path, (done) => writeAll(this.#descriptor, bytes, 0, offset, done));
  }

  writeDurable(bytes: Uint8Array, offset: number): Promise<void> {
    if (bytes.length === 0) return this.sync();
    if (!IS_LINUX) return this.write(bytes, offset).then(() => this.sync());
    const { descriptor } = this.#durable;
    if (descriptor < 0) return this.#durable.open().then(() => this.writeDurable(bytes, offset));
    return settle(this.path, (done) => writeAll(descriptor, bytes, 0, offset, done));
  }

  writeUncached(bytes: Uint8Array, offset: number): Promise<void> {
    if (this.#isUncachedRefused) return this.writeDurable(bytes, offset);
    const { descriptor } = this.#uncached;
    if (descriptor < 0) {
      return this.#uncached.open().then(
        () => this.writeUncached(bytes, offset),
        (error: Error) => this.#writeRefused(error, bytes, offset),
      );
    }
    return new Promise((resolve) => {
      writeAll(descriptor, bytes, 0, offset, (error) =>
        resolve(error === null ? undefined : this.#writeRefused(error, bytes, offset)),
      );
    });
  }

  /**
   * Handles a failed O_DIRECT write. After EINVAL (O_DIRECT is unsupported, or the write is
   * misaligned), this write and all later ones go through the page cache.
   */
  #writeRefused(error: NodeJS.ErrnoException, bytes: Uint8Array, offset: number): Promise<void> {
    if (error.code !== "EINVAL") return Promise.reject(withPath(error, this.path));
    this.#isUncachedRefused = true;
    return this.writeDurable(bytes, offset);
  }

  read(into: Uint8Array, offset: number): Promise<number> {
    return this.#readAll(this.#descriptor, into, offset);
  }

  async readUncached(into: Uint8Array, offset: number): Promise<number> {
    if (!IS_LINUX) return this.read(into, offset);
    try {
      await this.#uncachedReads.open();
      return await this.#readAll(this.#uncachedReads.descriptor, into, offset);
    } catch (error) {
      // Fall back to a cached read if O_DIRECT is unsupported or the file ends mid-page.
      if ((error as NodeJS.ErrnoException).code === "EINVAL") return this.read(into, offset);
      throw error;
    }
  }

  async #readAll(descriptor: number, into: Uint8Array, offset: number): Promise<number> {
    let filled = 0;
    while (filled < into.length) {
      const count = await this.#readOnce(descriptor, into, filled, offset + filled);
      if (count === 0) break;
      filled += count;
    }
    return filled;
  }

  #readOnce(descriptor: number, into: Uint8Array, filled: number, offset: number): Promise<number> {
    return new Promise((resolve, reject) => {
      fs.read(descriptor, into, filled, into.length - filled, offset, (error, count) =>
        error ? reject(withPath(error, this.path)) : resolve(count),
      );
    });
  }

  size(): Promise<number> {
    return new Promise((resolve, reject) => {
      fs.fstat(this.#descriptor, (error, stats) => (error ? reject(error) : resolve(stats.size)));
    });
  }

  truncate(sizeBytes: number): Promise<void> {
    return settle(this.path, (done) => fs.ftruncate(this.#descriptor, sizeBytes, done));
  }

  sync(): Promise<void> {
    return settle(this.path, (done) => fs.fdatasync(this.#descriptor, done));
  }

  async close(): Promise<void> {
    await this.#durable.close();
    await this.#uncached.close();
    await this.#uncachedReads.close();
    await settle(this.path, (done) => fs.close(this.#descriptor, done));
  }
}

/**
 * Creates a directory and its missing parents. Node's recursive mkdir is not used, because it loops
 * forever where the kernel always returns ENOENT, as under /proc.
 */
async function makeDirectories(path: string, mode: number): Promise<void> {
  try {
    await fs.promises.mkdir(path, mode);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "EEXIST" && (await fs.promises.stat(path)).isDirectory()) return;
    const parent = dirname(path);
    if (code !== "ENOENT" || parent === path) throw error;
    await makeDirectories(parent, mode);
    // The caller syncs the entry of `path`, but cannot know which parents were missing.
    await hostDisk.syncDirectory(dirname(parent));
    // Another process may have created the directory meanwhile.
    await fs.promises.mkdir(path, mode).catch((failure: NodeJS.ErrnoException) => {
      if (failure.code !== "EEXIST") throw failure;
    });
  }
}

/** Adds the path to an error. Node omits it from the errors of calls that take a descriptor. */
function withPath(error: NodeJS.ErrnoException, path: string): Error {
  if (error.path !== undefined) return error;
  error.message += ` '${path}'`;
  error.path = path;
  return error;
}

const OPEN_FLAGS = {
  read: fs.constants.O_RDONLY,
  write: fs.constants.O_RDWR,
  create: fs.constants.O_RDWR | fs.constants.O_CREAT | fs.constants.O_EXCL,
} as const;

/** Node's file system. Files are made with mode 0600. */
export const hostDisk: Disk = {
  async open(path, mode) {
    return new HostFile(path, await openDescriptor(path, OPEN_FLAGS[mode]));
  },
  async openUnnamed(directory) {
    if (!IS_LINUX) return undefined;
    const isUnsupported = ignoring("ENOTSUP", "EISDIR", "EINVAL");
    const descriptor = await openDescriptor(directory, UNNAMED).catch(isUnsupported);
    return descriptor === undefined ? undefined : new HostFile(directory, descriptor);
  },
  async list(directory) {
    return (await fs.promises.readdir(directory)).sort();
  },
  listInSlices,
  pause: () => new Promise((resolve) => setImmediate(resolve)),
  async exists(path) {
    return (await fs.promises.stat(path).catch(ignoring("ENOENT"))) !== undefined;
  },
  makeDirectory: (path, mode = 0o700) => makeDirectories(path, mode),
  rename: (source, target) => fs.promises.rename(source, target),
  remove: (path) => fs.promises.rm(path, { recursive: true }),
  async syncDirectory(directory) {
    // Only a directory that may be read can be synced. The parent of ours may have mode 0711.
    const opening = openDescriptor(directory, fs.constants.O_RDONLY);
    const descriptor = await opening.catch(ignoring("EACCES"));
    if (descriptor === undefined) return;
    try {
      await settle(directory, (done) => fs.fsync(descriptor, done));
    } finally {
      await settle(directory, (done) => fs.close(descriptor, done));
    }
  },
  async readFile(path) {
    try {
      return await fs.promises.readFile(path);
    } catch (error) {
      throw withPath(error as NodeJS.ErrnoException, path);
    }
  },
  async space(path) {
    return diskSpaceOf(await fs.promises.statfs(path), isHostRoot());
  },
  async identify(path) {
    const isGone = ignoring("ENOENT", "ENOTDIR", "ESTALE");
    const file = await fs.promises.stat(path, { bigint: true }).catch(isGone);
    return file && `${file.dev}.${file.ino}`;
  },
  link: (source, target) => fs.promises.link(source, target),
  async birthOf(path) {
    const { birthtimeNs, ctimeNs } = await fs.promises.stat(path, { bigint: true });
    // Where there is no birth time, Node.js reports zero or the time of the last change.
    return birthtimeNs === 0n || birthtimeNs === ctimeNs ? undefined : String(birthtimeNs);
  },
  // `fsRead` is ru_inblock of getrusage(2), which counts blocks of 512 bytes.
  fetchedBytes: () => 512 * process.resourceUsage().fsRead,
};

/** `disk` without syncs (`--unsafe-no-fsync`). A power failure may lose the latest writes. */
export function withoutSync(disk: Disk): Disk {
  const unsynced = (file: OpenFile): OpenFile => ({
    path: file.path,
    write: (bytes, offset) => file.write(bytes, offset),
    writeDurable: (bytes, offset) => file.write(bytes, offset),
    read: (into, offset) => file.read(into, offset),
    size: () => file.size(),
    truncate: (sizeBytes) => file.truncate(sizeBytes),
    sync: () => Promise.resolve(),
    close: () => file.close(),
  });
  return {
    ...disk,
    open: async (path, mode) => unsynced(await disk.open(path, mode)),
    async openUnnamed(directory) {
      const file = await disk.openUnnamed?.(directory);
      return file && unsynced(file);
    },
    syncDirectory: () => Promise.resolve(),
  };
}
