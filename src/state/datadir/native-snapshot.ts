/**
 * A snapshot in the native store format, for sending to another Holdfast member (PE-04). Neither
 * side decodes rows, and the receiver need not read them all to build its key index.
 *
 * Format: the store's file | the key index checkpoint, if any | a footer of FOOTER_BYTES with
 * `HFSTORE1`, the store's size, the index's size and the index's file number (8 bytes LE each).
 */
import type { AppliedPoint, Backend, StoreFile } from "#backend";
import { alignedBuffer, Prng } from "#base";
import { CHECKPOINT_KEY, checkpointName, checkpointNumber } from "#mvcc";
import type { Disk, OpenFile } from "#io";
import type { SnapshotSource } from "#peer-api";

const MAGIC = Buffer.from("HFSTORE1", "latin1");
export const FOOTER_BYTES = 32;
/**
 * The size of a snapshot chunk. It is small because the leader sends each chunk in one event-loop
 * iteration, during which clients wait.
 */
const CHUNK_BYTES = 256 * 1024;
/** How many offsets are read to estimate how much of a store is in the page cache. */
const SAMPLES = 32;

export interface NativeSnapshotOptions {
  readonly backend: Backend;
  readonly disk: Disk;
  /** The store's directory, which holds its key index checkpoints. */
  readonly directory: string;
}

/**
 * Opens a snapshot of everything applied so far; undefined if the backend has no file. The caller
 * must close it: until then the store cannot reuse the pages that it refers to.
 */
export async function openNativeSnapshot(
  options: NativeSnapshotOptions,
): Promise<{ snapshot: SnapshotSource; applied: AppliedPoint } | undefined> {
  const { backend } = options;
  if (backend.openFile === undefined) return undefined;
  await backend.commit();
  const store = await backend.openFile();
  try {
    const isCold = await isMostlyUncached(store, options.disk);
    if (isCold) store.bypassCache?.();
    const index = await openIndex(store, options);
    const snapshot = new NativeSnapshot(store, index, isCold, backend.compression !== "none");
    return { snapshot, applied: store.applied };
  } catch (error) {
    store.close();
    throw error;
  }
}

/**
 * Estimates whether most of the store is outside the page cache. Sending such a store through the
 * cache would evict pages that are in use. Samples with reads, because Node.js has no mincore(2).
 */
async function isMostlyUncached(store: StoreFile, disk: Disk): Promise<boolean> {
  if (disk.fetchedBytes === undefined) return false;
  // Sample different offsets each time, since reading them caches them.
  const prng = new Prng(store.applied.index);
  const byte = Buffer.alloc(1);
  let misses = 0;
  for (let sample = 0; sample < SAMPLES; sample += 1) {
    const before = disk.fetchedBytes();
    await store.read(byte, prng.below(store.sizeBytes));
    if (disk.fetchedBytes() > before) misses += 1;
  }
  return misses > SAMPLES / 2;
}

interface IndexFile {
  readonly file: OpenFile;
  readonly number: number;
  readonly sizeBytes: number;
}

/**
 * Opens the key index checkpoint. Returns undefined if the file is missing or was just replaced;
 * the receiver then rebuilds the index.
 */
async function openIndex(
  store: StoreFile,
  { disk, directory }: NativeSnapshotOptions,
): Promise<IndexFile | undefined> {
  const row = store.get("local", CHECKPOINT_KEY);
  const number = row === undefined ? undefined : checkpointNumber(row);
  if (number === undefined) return undefined;
  const path = `${directory}/${checkpointName(number)}`;
  const file = await disk.open(path, "read").catch(() => undefined);
  if (file === undefined) return undefined;
  return { file, number, sizeBytes: await file.size() };
}

class NativeSnapshot implements SnapshotSource {
  readonly format = "store";
  readonly isCold: boolean;
  readonly hasCompressedValues: boolean;
  readonly sizeBytes: number;
  readonly #store: StoreFile;
  readonly #index: IndexFile | undefined;
  readonly #footer: Buffer;
  #isClosed = false;

  constructor(
    store: StoreFile,
    index: IndexFile | undefined,
    isCold: boolean,
    hasCompressedValues: boolean,
  ) {
    this.hasCompressedValues = hasCompressedValues;
    // Bypass the page cache only if a key index is sent too. Without one, the receiver must read
    // every record right away, so caching them helps.
    this.isCold = isCold && index !== undefined;
    this.#store = store;
    this.#index = index;
    const sizes = { storeBytes: store.sizeBytes, indexBytes: index?.sizeBytes ?? 0 };
    this.#footer = encodeFooter({ ...sizes, indexNumber: index?.number ?? 0 });
    this.sizeBytes = sizes.storeBytes + sizes.indexBytes + FOOTER_BYTES;
  }

  /**
   * Reads one chunk while the previous one is sent, alternating between two buffers. Allocating a
   * buffer per chunk would trigger a major GC every 64 MB.
   */
  async *read(offset: number): AsyncGenerator<Buffer, void, void> {
    let into = alignedBuffer(CHUNK_BYTES);
    let other = alignedBuffer(CHUNK_BYTES);
    let at = offset;
    let next = this.#readChunk(at, into);
    for (;;) {
      const chunk = await next;
      if (chunk.length === 0) return;
      at += chunk.length;
      [into, other] = [other, into];
      next = this.#readChunk(at, into);
      // A read-ahead error surfaces when its chunk is awaited, which may never happen.
      next.catch(() => undefined);
      yield chunk;
    }
  }

  async #readChunk(offset: number, into: Buffer): Promise<Buffer> {
    if (this.#isClosed) throw new Error("the snapshot is closed");
    const storeBytes = this.#store.sizeBytes;
    const indexBytes = this.#index?.sizeBytes ?? 0;
    if (offset < storeBytes) {
      const chunk = into.subarray(0, storeBytes - offset);
      await this.#store.read(chunk, offset);
      return chunk;
    }
    const indexAt = offset - storeBytes;
    if (this.#index !== undefined && indexAt < indexBytes) {
      const chunk = into.subarray(0, indexBytes - indexAt);
      const count = await this.#index.file.read(chunk, indexAt);
      if (count !== chunk.length)
        throw new Error(`${this.#index.file.path} was truncated during the read`);
      return chunk;
    }
    return Buffer.from(this.#footer.subarray(indexAt - indexBytes));
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#store.close();
    // The file is read-only, so a failed close loses nothing.
    this.#index?.file.close().catch(() => undefined);
  }
}

export interface NativeSnapshotLayout {
  readonly storeBytes: number;
  readonly indexBytes: number;
  readonly indexNumber: number;
}

function encodeFooter({ storeBytes, indexBytes, indexNumber }: NativeSnapshotLayout): Buffer {
  const footer = Buffer.alloc(FOOTER_BYTES);
  MAGIC.copy(footer, 0);
  footer.writeBigUInt64LE(BigInt(storeBytes), 8);
  footer.writeBigUInt64LE(BigInt(indexBytes), 16);
  footer.writeBigUInt64LE(BigInt(indexNumber), 24);
  return footer;
}

/** Decodes the footer of a file of `sizeBytes`; undefined if it is not in the native format. */
export function decodeFooter(footer: Buffer, sizeBytes: number): NativeSnapshotLayout | undefined {
  if (footer.length !== FOOTER_BYTES || !footer.subarray(0, 8).equals(MAGIC)) return undefined;
  const storeBytes = Number(footer.readBigUInt64LE(8));
  const indexBytes = Number(footer.readBigUInt64LE(16));
  const indexNumber = Number(footer.readBigUInt64LE(24));
  if (storeBytes + indexBytes + FOOTER_BYTES !== sizeBytes || storeBytes === 0) return undefined;
  if (!Number.isSafeInteger(indexNumber)) return undefined;
  return { storeBytes, indexBytes, indexNumber };
}
