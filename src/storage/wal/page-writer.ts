/**
 * Appends records to a segment in whole pages with O_DIRECT. They are not read again soon, and
 * going through the page cache is slower (docs/internals/storage.md).
 *
 * Each write rewrites the partly filled last page and pads its own last page with zeros. The page
 * cache would write the same pages, so this adds no new way for a crash to tear data.
 *
 * Invariant: one write at a time, and a segment holds only zeros after its records.
 */
import { alignedBuffer } from "#base";
import type { OpenFile } from "#io";

export type PageFile = Pick<OpenFile, "writeDurable" | "writeUncached">;

/**
 * The alignment of O_DIRECT writes. It is a multiple of the sector size of common disks, and of the
 * block size of common file systems.
 */
const PAGE_BYTES = 4096;
/** Size of the write buffer; a larger batch takes several writes. Unused parts use no memory. */
const STAGED_BYTES_MAX = 2 * 1024 * 1024;

export function pageStart(offset: number): number {
  return offset - (offset % PAGE_BYTES);
}

export function pageEnd(offset: number): number {
  return pageStart(offset + PAGE_BYTES - 1);
}

/** Writes pages durably. `pages` must be aligned, and must not change until this resolves. */
export function writePages(file: PageFile, pages: Uint8Array, offset: number): Promise<void> {
  return file.writeUncached?.(pages, offset) ?? file.writeDurable(pages, offset);
}

export class PageWriter {
  readonly #staged: Uint8Array = alignedBuffer(STAGED_BYTES_MAX);
  /** Where the records end in `#staged`. */
  #end: number;

  /** `lastPage` is the file's content from the last page boundary to the end of its records. */
  constructor(lastPage: Uint8Array) {
    this.#staged.set(lastPage);
    this.#end = lastPage.length;
  }

  /**
   * Appends `parts` and resolves when they are durable; they must not change until then. `offset`
   * must be where the previous write ended, or 0 for a new file.
   */
  write(file: OpenFile, parts: readonly Uint8Array[], offset: number): Promise<void> {
    const staged = this.#staged;
    const kept = offset % PAGE_BYTES;
    if (this.#end > kept) staged.copyWithin(0, this.#end - kept, this.#end);
    this.#end = kept;
    for (let at = 0; at < parts.length; at += 1) {
      const part = parts[at] as Uint8Array;
      const freeBytes = staged.length - this.#end;
      if (part.length > freeBytes) {
        staged.set(part.subarray(0, freeBytes), this.#end);
        this.#end = staged.length;
        const rest = [part.subarray(freeBytes), ...parts.slice(at + 1)];
        const next = offset - kept + staged.length;
        return writePages(file, staged, offset - kept).then(() => this.write(file, rest, next));
      }
      staged.set(part, this.#end);
      this.#end += part.length;
    }
    const pages = staged.subarray(0, pageEnd(this.#end));
    return writePages(file, pages.fill(0, this.#end), offset - kept);
  }
}
