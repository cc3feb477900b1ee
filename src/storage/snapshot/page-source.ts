/**
 * Reads the pages of a bbolt file through a small cache, validating each before it is used.
 *
 * The file is untrusted: every ID, length and count is checked against the file's bounds.
 */
import type { ReadableFile } from "#io";
import {
  ELEMENT_BYTES,
  fnv1a64,
  getU64,
  MAGIC,
  type Meta,
  META_BYTES,
  PAGE_HEADER_BYTES,
  PageFlag,
  VERSION,
} from "./bbolt-format.ts";
import { SnapshotCorrupt } from "./errors.ts";
import { refuseOtherFormat } from "./other-formats.ts";

/** A branch or leaf page. `bytes` includes its header and overflow pages. */
export interface Page {
  readonly id: number;
  readonly bytes: Buffer;
  readonly isLeaf: boolean;
  readonly count: number;
}

/** A page of any type, with its elements unchecked. */
export interface RawPage {
  readonly id: number;
  readonly flags: number;
  readonly count: number;
  readonly overflow: number;
  /** Includes the overflow pages. */
  readonly bytes: Buffer;
}

const PAGE_BYTES_MIN = 512;
const PAGE_BYTES_MAX = 65_536;
/** The size limit of a page including its overflow pages. No etcd request is this large. */
const RUN_BYTES_MAX = 256 * 1024 * 1024;
const CHUNK_BYTES = 256 * 1024;
const CHUNKS_MAX = 16;

export class PageSource {
  readonly #file: ReadableFile;
  readonly #chunks = new Map<number, Buffer>();
  /** Whether evicted chunks are reused. If so, a page is valid only until more pages are read. */
  readonly #reusesBuffers: boolean;
  #freeBuffer: Buffer | undefined;
  readonly meta: Meta;
  readonly path: string;

  private constructor(file: ReadableFile, meta: Meta, reusesBuffers: boolean) {
    this.#file = file;
    this.#reusesBuffers = reusesBuffers;
    this.meta = meta;
    this.path = file.path;
  }

  /** Opens the file at its newest valid meta page. Throws SnapshotCorrupt if there is none. */
  static async open(file: ReadableFile, reusesBuffers = false): Promise<PageSource> {
    const sizeBytes = await file.size();
    const head = Buffer.alloc(Math.min(sizeBytes, PAGE_BYTES_MAX + PAGE_BYTES_MIN));
    const read = await file.read(head, 0);
    const known = head.subarray(0, read);
    const first = parseMeta(known, 0);
    let newest = first;
    for (let pageBytes = PAGE_BYTES_MIN; pageBytes <= PAGE_BYTES_MAX; pageBytes *= 2) {
      if (first !== undefined && first.pageBytes !== pageBytes) continue;
      const second = parseMeta(known, pageBytes);
      if (second === undefined || second.pageBytes !== pageBytes) continue;
      if (newest === undefined || second.transaction > newest.transaction) newest = second;
    }
    if (newest === undefined) {
      await refuseOtherFormat(file);
      const found = `${sizeBytes} bytes without a valid meta page`;
      throw new SnapshotCorrupt({ path: file.path, offset: 0, found, wanted: "a bbolt file" });
    }
    const neededBytes = newest.pageCount * newest.pageBytes;
    if (newest.pageCount < 3 || neededBytes > sizeBytes) {
      const found = `${sizeBytes} bytes`;
      const wanted = `${neededBytes} bytes for ${newest.pageCount} pages`;
      throw new SnapshotCorrupt({ path: file.path, offset: 0, found, wanted });
    }
    return new PageSource(file, newest, reusesBuffers);
  }

  fault(page: number, found: string, wanted: string, at = 0): SnapshotCorrupt {
    const offset = page * this.meta.pageBytes + at;
    return new SnapshotCorrupt({
      path: this.path,
      offset,
      found: `${found} in page ${page}`,
      wanted,
    });
  }

  /** Reads a page of any type, including a free page. Throws SnapshotCorrupt. */
  async raw(id: number): Promise<RawPage> {
    const { pageBytes, pageCount } = this.meta;
    if (id >= pageCount) {
      throw this.fault(0, `a reference to page ${id}`, `a page below ${pageCount}`);
    }
    const head = await this.#bytes(id * pageBytes, pageBytes);
    const overflow = this.#overflowOf(id, head);
    const bytes =
      overflow === 0 ? head : await this.#bytes(id * pageBytes, (overflow + 1) * pageBytes);
    const [flags, count] = [head.readUInt16LE(8), head.readUInt16LE(10)];
    return { id, flags, count, overflow, bytes };
  }

  #overflowOf(id: number, head: Buffer): number {
    const { pageBytes, pageCount } = this.meta;
    const overflow = head.readUInt32LE(12);
    if (overflow >= pageCount - id || (overflow + 1) * pageBytes > RUN_BYTES_MAX) {
      throw this.fault(id, `overflow of ${overflow} pages`, "what the file holds, at most 256 MiB");
    }
    if (getU64(head, 0) !== id) throw this.fault(id, `the id ${getU64(head, 0)}`, `${id}`);
    return overflow;
  }

  /** Reads and checks a branch or leaf page. `from` is the referring page, for error messages. */
  async read(id: number, from: number): Promise<Page> {
    const { pageCount } = this.meta;
    if (id < 2 || id >= pageCount) {
      throw this.fault(from, `a reference to page ${id}`, `a page from 2 to ${pageCount - 1}`);
    }
    const { bytes } = await this.raw(id);
    const page = this.check(id, bytes);
    // Copy a branch page: the walk returns to it after reading its whole subtree.
    return this.#reusesBuffers && !page.isLeaf ? { ...page, bytes: Buffer.from(bytes) } : page;
  }

  /** Checks a page's header against its bytes. For an inline page, `id` is the enclosing page. */
  check(id: number, bytes: Buffer): Page {
    if (bytes.length < PAGE_HEADER_BYTES) throw this.fault(id, "a cut page", "a page header");
    const flags = bytes.readUInt16LE(8);
    const count = bytes.readUInt16LE(10);
    if (flags !== PageFlag.LEAF && flags !== PageFlag.BRANCH) {
      throw this.fault(id, `page flags 0x${flags.toString(16)}`, "a branch (1) or a leaf (2)", 8);
    }
    if (PAGE_HEADER_BYTES + count * ELEMENT_BYTES > bytes.length) {
      throw this.fault(id, `${count} elements in ${bytes.length} bytes`, "as many as fit", 10);
    }
    return { id, bytes, isLeaf: flags === PageFlag.LEAF, count };
  }

  /** Returns a view of the file that must not be modified. Throws if the file is too short. */
  async #bytes(offset: number, count: number): Promise<Buffer> {
    const chunk = Math.floor(offset / CHUNK_BYTES);
    const lo = offset - chunk * CHUNK_BYTES;
    if (lo + count > CHUNK_BYTES) return this.#readAll(offset, count);
    let bytes = this.#chunks.get(chunk);
    if (bytes === undefined) {
      bytes = await this.#readChunk(chunk);
      if (this.#chunks.size >= CHUNKS_MAX) this.#dropOldest();
    } else {
      this.#chunks.delete(chunk);
    }
    this.#chunks.set(chunk, bytes);
    return bytes.subarray(lo, lo + count);
  }

  async #readChunk(chunk: number): Promise<Buffer> {
    const remainingBytes = this.meta.pageCount * this.meta.pageBytes - chunk * CHUNK_BYTES;
    const freeBuffer = this.#freeBuffer ?? Buffer.allocUnsafeSlow(CHUNK_BYTES);
    this.#freeBuffer = undefined;
    return this.#readInto(
      freeBuffer.subarray(0, Math.min(CHUNK_BYTES, remainingBytes)),
      chunk * CHUNK_BYTES,
    );
  }

  #dropOldest(): void {
    for (const [chunk, bytes] of this.#chunks) {
      this.#chunks.delete(chunk);
      if (this.#reusesBuffers && bytes.length === CHUNK_BYTES) this.#freeBuffer = bytes;
      return;
    }
  }

  #readAll(offset: number, count: number): Promise<Buffer> {
    return this.#readInto(Buffer.allocUnsafeSlow(count), offset);
  }

  async #readInto(bytes: Buffer, offset: number): Promise<Buffer> {
    const count = bytes.length;
    const read = await this.#file.read(bytes, offset);
    if (read === count) return bytes;
    throw this.fault(Math.floor(offset / this.meta.pageBytes), `${read} bytes`, `${count} bytes`);
  }
}

/** Parses the meta page at `at`; undefined if it is truncated or its checksum is wrong. */
function parseMeta(bytes: Buffer, at: number): Meta | undefined {
  const lo = at + PAGE_HEADER_BYTES;
  if (lo + META_BYTES + 8 > bytes.length) return undefined;
  if (bytes.readUInt32LE(lo) !== MAGIC || bytes.readUInt32LE(lo + 4) !== VERSION) return undefined;
  const checksum = bytes.readBigUInt64LE(lo + META_BYTES);
  if (checksum !== fnv1a64(bytes, lo, lo + META_BYTES)) return undefined;
  const pageBytes = bytes.readUInt32LE(lo + 8);
  const isSize = (pageBytes & (pageBytes - 1)) === 0;
  if (!isSize || pageBytes < PAGE_BYTES_MIN || pageBytes > PAGE_BYTES_MAX) return undefined;
  return {
    pageBytes,
    rootPage: getU64(bytes, lo + 16),
    freelistPage: getU64(bytes, lo + 32),
    pageCount: getU64(bytes, lo + 40),
    transaction: getU64(bytes, lo + 48),
  };
}
