/** Reads a file's pages through a cache of chunks, since pages mostly lie in key order. */
import { fstatSync, readSync } from "node:fs";

export interface PageFile {
  readonly pageBytes: number;
  readonly sizeBytes: number;
  /** The result must not be modified. Undefined if the page lies past the end of the file. */
  read(page: number): Buffer | undefined;
}

/** Chunk size for callers that read most pages. */
export const LARGE_CHUNK_BYTES = 256 * 1024;
/** Number of most recently loaded chunks to cache. */
const CHUNKS_MAX = 32;

export class DiskPageFile implements PageFile {
  readonly pageBytes: number;
  readonly sizeBytes: number;
  readonly #descriptor: number;
  readonly #chunkBytes: number;
  readonly #chunks = new Map<number, Buffer>();

  /** `chunkBytes` is the read size, a multiple of `pageBytes`. The caller keeps the descriptor. */
  constructor(descriptor: number, pageBytes: number, chunkBytes: number) {
    this.#chunkBytes = chunkBytes;
    this.#descriptor = descriptor;
    this.pageBytes = pageBytes;
    this.sizeBytes = fstatSync(this.#descriptor).size;
  }

  read(page: number): Buffer | undefined {
    const at = page * this.pageBytes;
    if (at + this.pageBytes > this.sizeBytes) return undefined;
    const number = Math.floor(at / this.#chunkBytes);
    const chunk = this.#chunks.get(number) ?? this.#readChunk(number);
    const offset = at - number * this.#chunkBytes;
    const bytes = chunk.subarray(offset, offset + this.pageBytes);
    return bytes.length === this.pageBytes ? bytes : undefined;
  }

  #readChunk(number: number): Buffer {
    const chunk = Buffer.allocUnsafeSlow(this.#chunkBytes);
    const count = readSync(this.#descriptor, chunk, 0, chunk.length, number * chunk.length);
    for (const oldest of this.#chunks.keys()) {
      if (this.#chunks.size < CHUNKS_MAX) break;
      this.#chunks.delete(oldest);
    }
    const read = chunk.subarray(0, count);
    this.#chunks.set(number, read);
    return read;
  }
}
