import type { DiskSpaceFound } from "./disk-space.ts";

/**
 * The file system interface of the storage modules. Errors are rejections that carry Node's `code`
 * (ENOENT, ENOSPC, EIO ...). Paths are absolute or relative to the working directory.
 */
export interface ReadableFile {
  readonly path: string;
  /** Fills `into` from `offset`; resolves to the bytes read, fewer only at the end of the file. */
  read(into: Uint8Array, offset: number): Promise<number>;
  /**
   * Like `read`, but with O_DIRECT where supported. `into` must be whole pages of an
   * `alignedBuffer`, and `offset` the start of a page. Absent if there is no page cache.
   */
  readUncached?(into: Uint8Array, offset: number): Promise<number>;
  size(): Promise<number>;
  close(): Promise<void>;
}

export interface OpenFile extends ReadableFile {
  /** Writes all of `bytes` at `offset`. `bytes` is borrowed until the promise settles. */
  write(bytes: Uint8Array, offset: number): Promise<void>;
  /** Writes all of `bytes` at `offset` and makes them durable, data and size, in one step. */
  writeDurable(bytes: Uint8Array, offset: number): Promise<void>;
  /**
   * Like `writeDurable`, but with O_DIRECT where supported. `bytes` must be whole pages of an
   * `alignedBuffer`. Absent if the implementation has no page cache.
   */
  writeUncached?(bytes: Uint8Array, offset: number): Promise<void>;
  truncate(sizeBytes: number): Promise<void>;
  /** Makes data and size durable (fdatasync). */
  sync(): Promise<void>;
}

export interface Disk {
  /** Opens a file. With "create" it must not exist yet (EEXIST); with "read" or "write" it must. */
  open(path: string, mode: "read" | "write" | "create"): Promise<OpenFile>;
  /**
   * Creates a file that has no name in `directory`, and that vanishes when it is closed. Undefined
   * if the file system cannot do that.
   */
  openUnnamed?(directory: string): Promise<OpenFile | undefined>;
  /** The sorted names in a directory. Rejects with ENOENT if the directory is missing. */
  list(directory: string): Promise<string[]>;
  /** Like `list`, but slower, and does not block the event loop on a very large directory. */
  listInSlices?(directory: string): Promise<string[]>;
  /** Yields to the event loop. Callers use it while they process a long directory listing. */
  pause?(): Promise<void>;
  exists(path: string): Promise<boolean>;
  makeDirectory(path: string, mode?: number): Promise<void>;
  rename(source: string, target: string): Promise<void>;
  remove(path: string): Promise<void>;
  /** Makes renames, creations and removals in `directory` durable. */
  syncDirectory(directory: string): Promise<void>;
  readFile(path: string): Promise<Buffer>;
  /** Free space (for an unprivileged process) and total size of the file system at `path`. */
  space(path: string): Promise<DiskSpaceFound>;
  /**
   * Returns a string that uniquely identifies the file, such as its device and inode, or undefined
   * if `path` does not exist. An implementation omits this method if no other program can replace
   * its files.
   */
  identify?(path: string): Promise<string | undefined>;
  /** Creates a hard link to `source` at `target`. Absent if the implementation has no links. */
  link?(source: string, target: string): Promise<void>;
  /**
   * When the file was created, as an opaque string, which a copy of the file does not share.
   * Undefined if the file system does not record that.
   */
  birthOf?(path: string): Promise<string | undefined>;
  /** Total bytes that this process has read from disk rather than from the page cache. */
  fetchedBytes?(): number;
}
