/**
 * Gives consistent read access to the raw LMDB file while the store keeps accepting writes.
 *
 * LMDB never modifies a page that an open read transaction can reach, so the file can be read
 * directly while one is held. Only two things change: the two meta pages, which are saved at the
 * start, and pages that were free then, whose content is irrelevant. Two reads of the file
 * therefore yield the same store, but not necessarily the same bytes.
 */
import { close, closeSync, constants, fstatSync, openSync, read } from "node:fs";
import { unlessCode } from "#base";
import { BackendFailed } from "./errors.ts";
import { readHead } from "./page-file.ts";
import type { ReadView, StoreFile, Table } from "./types.ts";

/**
 * Opens the raw store file as `view` sees it, and takes ownership of the view. The view must show
 * the latest transaction, so the caller must not allow a commit between opening the view and the
 * return of this call.
 */
export function openStoreFile(path: string, view: ReadView): StoreFile {
  let descriptor = -1;
  try {
    descriptor = openSync(path, "r");
    const { head, lastPage, pageBytes } = readHead(descriptor);
    const sizeBytes = Math.min((lastPage + 1) * pageBytes, fstatSync(descriptor).size);
    return new LmdbStoreFile(view, { descriptor, head, sizeBytes });
  } catch (error) {
    view.close();
    if (descriptor >= 0) closeSync(descriptor);
    throw error;
  }
}

class LmdbStoreFile implements StoreFile {
  readonly sizeBytes: number;
  readonly #view: ReadView;
  readonly #descriptor: number;
  /** The meta pages at the time of opening. */
  readonly #head: Buffer;
  /** The same file, opened with O_DIRECT. */
  #uncached: number | undefined;
  #reads = 0;
  #isClosed = false;

  constructor(view: ReadView, file: { descriptor: number; head: Buffer; sizeBytes: number }) {
    this.#view = view;
    this.#descriptor = file.descriptor;
    this.#head = file.head;
    this.sizeBytes = file.sizeBytes;
  }

  get applied() {
    return this.#view.applied;
  }

  get(table: Table, key: Buffer): Buffer | undefined {
    return this.#view.get(table, key);
  }

  bypassCache(): void {
    if (!this.#isClosed) this.#uncached ??= openUncached(this.#descriptor);
  }

  async read(into: Uint8Array, offset: number): Promise<number> {
    const wanted = Math.max(0, Math.min(into.length, this.sizeBytes - offset));
    let filled = 0;
    if (offset < this.#head.length) {
      const part = this.#head.subarray(offset, offset + wanted);
      into.set(part, 0);
      filled = part.length;
    }
    while (filled < wanted) {
      const count = await this.#readSome(into.subarray(filled, wanted), offset + filled);
      if (count === 0)
        throw new BackendFailed("the store file was truncated during the read", "EIO");
      filled += count;
    }
    return filled;
  }

  #readSome(into: Uint8Array, offset: number): Promise<number> {
    if (this.#uncached === undefined) return this.#readOnce(this.#descriptor, into, offset);
    return this.#readOnce(this.#uncached, into, offset).catch((error: NodeJS.ErrnoException) => {
      // EINVAL: the read is not aligned for O_DIRECT. Fall back to the page cache.
      if (error.code !== "EINVAL") throw error;
      return this.#readOnce(this.#descriptor, into, offset);
    });
  }

  #readOnce(descriptor: number, into: Uint8Array, offset: number): Promise<number> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) return reject(new BackendFailed("the store file is closed", "CLOSED"));
      this.#reads += 1;
      read(descriptor, into, 0, into.length, offset, (error, found) => {
        this.#reads -= 1;
        if (this.#isClosed) this.#release();
        if (error) reject(error);
        else resolve(found);
      });
    });
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#release();
  }

  #release(): void {
    if (this.#reads > 0) return;
    this.#view.close();
    close(this.#descriptor, () => {});
    if (this.#uncached !== undefined) close(this.#uncached, () => {});
  }
}

/**
 * Opens the same file again with O_DIRECT, or returns undefined if that is unsupported. Goes
 * through /proc, because defragmentation may have removed the file's path.
 */
function openUncached(descriptor: number): number | undefined {
  const flags = constants.O_RDONLY | constants.O_DIRECT;
  return unlessCode(["EINVAL", "ENOENT"], () => openSync(`/proc/self/fd/${descriptor}`, flags));
}
