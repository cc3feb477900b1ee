/** Presents a buffer in memory as a read-only file. */
import type { ReadableFile } from "#io";

export class MemoryFile implements ReadableFile {
  readonly path: string;
  readonly #bytes: Buffer;

  /** `path` names the file in messages. */
  constructor(path: string, bytes: Buffer) {
    this.path = path;
    this.#bytes = bytes;
  }

  read(into: Uint8Array, offset: number): Promise<number> {
    return Promise.resolve(offset < this.#bytes.length ? this.#bytes.copy(into, 0, offset) : 0);
  }

  size(): Promise<number> {
    return Promise.resolve(this.#bytes.length);
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}
