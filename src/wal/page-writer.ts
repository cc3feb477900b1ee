/**
 * Brings records to the end of a segment in whole pages, past the system's cache: nobody reads them
 * soon, and to dirty a page, find it again and write it back takes longer (docs/design/storage.md).
 *
 * The page in which the records before end is written again with them, and zeros fill the last one.
 * The disk gets what the cache would give it, so a crash tears nothing that it did not tear before.
 *
 * Invariant: one write at a time; behind the records a segment holds only zeros.
 */
import { alignedBuffer } from "../base/index.ts";
import type { OpenFile } from "../io/index.ts";

/** No common disk has larger sectors, nor file system larger blocks. */
const PAGE_BYTES = 4096;
/** A larger batch takes several writes. Memory is taken as far as batches have come. */
const STAGED_BYTES_MAX = 2 * 1024 * 1024;

export function pageStart(offset: number): number {
  return offset - (offset % PAGE_BYTES);
}

export function pageEnd(offset: number): number {
  return pageStart(offset + PAGE_BYTES - 1);
}

/** Durable when it settles. `pages` of an aligned buffer are borrowed until then. */
export function writePages(file: OpenFile, pages: Uint8Array, offset: number): Promise<void> {
  return file.writeUncached?.(pages, offset) ?? file.writeDurable(pages, offset);
}

export class PageWriter {
  readonly #staged: Uint8Array = alignedBuffer(STAGED_BYTES_MAX);
  /** Where the records end in `#staged`. */
  #end: number;

  /** `lastPage`: what the file holds from the start of the page in which its records end. */
  constructor(lastPage: Uint8Array) {
    this.#staged.set(lastPage);
    this.#end = lastPage.length;
  }

  /**
   * Durable when it settles; `bytes` is borrowed until then. `offset` is where the last write
   * ended, or 0 in another file.
   */
  write(file: OpenFile, bytes: Uint8Array, offset: number): Promise<void> {
    const staged = this.#staged;
    const kept = offset % PAGE_BYTES;
    const room = staged.length - kept;
    if (bytes.length > room) return this.#writeInTwo(file, bytes, offset, room);
    if (this.#end > kept) staged.copyWithin(0, this.#end - kept, this.#end);
    staged.set(bytes, kept);
    this.#end = kept + bytes.length;
    const pages = staged.subarray(0, pageEnd(this.#end));
    return writePages(file, pages.fill(0, this.#end), offset - kept);
  }

  async #writeInTwo(file: OpenFile, bytes: Uint8Array, offset: number, at: number): Promise<void> {
    await this.write(file, bytes.subarray(0, at), offset);
    await this.write(file, bytes.subarray(at), offset + at);
  }
}
