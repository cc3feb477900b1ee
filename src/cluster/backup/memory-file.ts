/** Bytes in memory as a read-only file. */
import type { OpenFile } from "#io";

export class MemoryFile implements OpenFile {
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

  write(): Promise<void> {
    return Promise.reject(new Error(`${this.path} is opened read-only`));
  }

  writeDurable(): Promise<void> {
    return this.write();
  }

  truncate(): Promise<void> {
    return this.write();
  }

  sync(): Promise<void> {
    return this.write();
  }
}
