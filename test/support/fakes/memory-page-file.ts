/** The pages of an LMDB file in a buffer. */
import type { PageFile } from "../../../src/storage/backend/page-file.ts";

export class MemoryPageFile implements PageFile {
  readonly pageBytes: number;
  readonly sizeBytes: number;
  readonly #bytes: Buffer;

  constructor(bytes: Buffer, pageBytes: number) {
    this.#bytes = bytes;
    this.sizeBytes = bytes.length;
    this.pageBytes = pageBytes;
  }

  read(page: number): Buffer | undefined {
    const at = page * this.pageBytes;
    const end = at + this.pageBytes;
    return end > this.sizeBytes ? undefined : this.#bytes.subarray(at, end);
  }
}
