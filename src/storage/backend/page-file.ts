/** Reads the pages of an LMDB file with ordinary file reads, bypassing the LMDB library. */
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { unlessCode } from "#base";
import { noteProgress } from "#thread";
import { DamagedHeader } from "./errors.ts";
import { checkFormat, META_BYTES, newerMeta, readMeta } from "./page-layout.ts";
import type { Meta, Run } from "./page-layout.ts";

export interface PageFile {
  readonly pageBytes: number;
  readonly sizeBytes: number;
  /** Reads a page, which must not be modified. Undefined if it lies past the end of the file. */
  read(page: number): Buffer | undefined;
  /** Hints that these pages will be read soon, so that the disk can load them in parallel. */
  readonly request?: ((runs: readonly Run[]) => void) | undefined;
}

/** Chunk size for callers that read most pages. */
export const LARGE_CHUNK_BYTES = 256 * 1024;
/** Number of most recently loaded chunks to cache. */
const CHUNKS_MAX = 32;

/**
 * Validates the meta pages before LMDB opens the file, since it crashes the process on a file in
 * another format. Returns the page size, or undefined for a missing or empty (new) file. Throws
 * DamagedHeader.
 */
export function checkHeader(path: string): number | undefined {
  const descriptor = unlessCode(["ENOENT"], () => openSync(path, "r"));
  if (descriptor === undefined) return undefined;
  try {
    if (fstatSync(descriptor).size === 0) return undefined;
    const { pageBytes, main } = readHead(descriptor);
    const { size } = fstatSync(descriptor);
    if (main.root * pageBytes < size) return pageBytes;
    throw new DamagedHeader(`the file ends at byte ${size}, before its root page ${main.root}`);
  } finally {
    closeSync(descriptor);
  }
}

/**
 * Returns the current meta page's fields, and the raw bytes of both meta pages. Checks only their
 * format. Throws DamagedHeader.
 */
export function readHead(descriptor: number): Meta & { readonly head: Buffer } {
  const readStart = (bytes: number): Buffer => {
    noteProgress();
    const start = Buffer.alloc(bytes);
    const count = readSync(descriptor, start, 0, bytes, 0);
    if (count === bytes) return start;
    throw new DamagedHeader(`the file ends at byte ${count}, within its meta pages`);
  };
  const start = readMeta(readStart(META_BYTES));
  checkFormat(start, 0);
  const { pageBytes } = start;
  const head = readStart(2 * pageBytes);
  const second = readMeta(head.subarray(pageBytes));
  checkFormat(second, pageBytes);
  if (second.pageBytes !== pageBytes) {
    throw new DamagedHeader(
      `the meta pages disagree on the page size: ${pageBytes} and ${second.pageBytes} bytes`,
    );
  }
  return { ...newerMeta(readMeta(head), second), head };
}

/**
 * Reads a file's pages in larger chunks, and caches those. Pages mostly lie in key order, so a
 * chunk usually holds the next pages of a walk too.
 */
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
    noteProgress();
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
