/**
 * Saves the key index to a file, so that a restart reads 25 bytes per key instead of every record.
 *
 * The store keeps accepting writes meanwhile, so a checkpoint may include revisions newer than its
 * own. That is harmless: the next start replays all records after that revision. But once
 * compaction removes a tombstone newer than the checkpoint, the replay would miss that deletion.
 * Removing such a tombstone therefore invalidates the checkpoint, and the caller writes a new one
 * after the compaction.
 *
 * Layout: `<directory>/index-<number>.ckpt`, with a new number each time, holds blocks of length
 *   u32 LE | CRC-32C u32 LE | bytes (index-codec.ts). Table `local` names the one valid file.
 * Invariant: the entry in `local` becomes durable with, or after, all revisions in the file.
 */
import type { Backend } from "#backend";
import { ByteWriter, closing, crc32c, errorText } from "#base";
import type { Disk, OpenFile } from "#io";
import { IndexDecoder, IndexEncoder } from "./index-codec.ts";
import { KeyIndex } from "./key-index.ts";
import {
  CHECKPOINT_KEYS_SHARE,
  CHECKPOINT_LAST_SHARE,
  CHECKPOINT_PACE,
  CHECKPOINT_REVISIONS_SHARE,
  CHECKPOINT_SPACE_SHARE,
} from "./limits.ts";

/** Key of the row in table `local` that names the valid file. */
export const CHECKPOINT_KEY = Buffer.from("indexCheckpoint", "latin1");
const FILE_NAME = /^index-(\d+)\.ckpt$/;
const BLOCK_HEADER_BYTES = 8;
/**
 * The size of a block in the file. Each block is synced separately, so a WAL write on the same disk
 * waits for at most one block (docs/internals/replication.md).
 */
const BLOCK_BYTES = 256 * 1024;
/**
 * How many revisions are encoded before yielding to the event loop. The number is small because a
 * concurrent put needs four turns of the event loop, and may wait for this much work in each turn.
 */
const SLICE_REVISIONS = 250;

/** The checkpoint file number stored in a row of table `local`; undefined if it is malformed. */
export function checkpointNumber(row: Buffer): number | undefined {
  try {
    const { file } = JSON.parse(row.toString()) as CheckpointRecord;
    const digits = FILE_NAME.exec(file)?.[1];
    return digits === undefined || digits.length > 15 ? undefined : Number(digits);
  } catch {
    return undefined;
  }
}

export function checkpointName(number: number): string {
  return `index-${number}.ckpt`;
}

/**
 * How many new records make it worthwhile to save the key index. `isLast` means that the store is
 * about to be closed or sent to another member.
 */
export function recordsUntilCheckpoint(
  { keys, oldRevisions }: Pick<KeyIndex, "keys" | "oldRevisions">,
  isLast: boolean,
): number {
  if (isLast) return keys * CHECKPOINT_LAST_SHARE;
  return Math.min(keys * CHECKPOINT_KEYS_SHARE, (keys + oldRevisions) * CHECKPOINT_REVISIONS_SHARE);
}

export interface CheckpointPlace {
  readonly disk: Disk;
  /** Where the checkpoint files are kept. The directory must exist; other files are left alone. */
  readonly directory: string;
}

/** The row in table `local` that describes the current checkpoint file. */
interface CheckpointRecord {
  readonly file: string;
  /** The checkpoint's revision. Later revisions must be replayed from the store's records. */
  readonly revision: number;
  readonly sizeBytes: number;
  readonly keys: number;
}

export interface LoadedIndex {
  readonly index: KeyIndex;
  readonly revision: number;
}

/** How a checkpoint shares the event loop with writes. */
export interface Pacing {
  /** Pauses the checkpoint for other work. Called less often while the store is written heavily. */
  rest(): Promise<void>;
  /** Records written to the store since the checkpoint began. */
  newRecords(): number;
}

export class CheckpointFile {
  readonly #backend: Backend;
  readonly #place: CheckpointPlace;
  readonly #yieldToLoop: () => Promise<void>;
  /** Revision of the current checkpoint file; -1 = none. */
  revision = -1;
  #file: string | undefined;

  constructor(backend: Backend, place: CheckpointPlace, yieldToLoop: () => Promise<void>) {
    this.#backend = backend;
    this.#place = place;
    this.#yieldToLoop = yieldToLoop;
  }

  /** Returns the key index from the current checkpoint file, or why it cannot be loaded. */
  async load(): Promise<LoadedIndex | string> {
    const bytes = this.#backend.get("local", CHECKPOINT_KEY);
    if (bytes === undefined) return "no checkpoint";
    try {
      const record = JSON.parse(bytes.toString()) as CheckpointRecord;
      const index = await this.#read(record);
      this.revision = record.revision;
      this.#file = record.file;
      return { index, revision: record.revision };
    } catch (error) {
      return errorText(error);
    }
  }

  /**
   * Writes the key index to a new checkpoint file. The previous file stays valid until the new file
   * is committed. The caller must pause compaction until this settles. On a disk error, rejects and
   * removes the partial file.
   */
  async write(index: KeyIndex, revision: number, pacing: Pacing): Promise<void> {
    const name = await this.#unusedName();
    let record: CheckpointRecord;
    try {
      record = { file: name, revision, ...(await this.#writeFile(name, index, pacing)) };
    } catch (error) {
      await this.removeOthers();
      throw error;
    }
    this.#backend.put("local", CHECKPOINT_KEY, Buffer.from(JSON.stringify(record)));
    this.revision = revision;
    this.#file = name;
    await this.#backend.commit();
    await this.removeOthers();
  }

  async #writeFile(
    name: string,
    index: KeyIndex,
    pacing: Pacing,
  ): Promise<{ sizeBytes: number; keys: number }> {
    const { disk, directory } = this.#place;
    const { freeBytes } = await disk.space(directory);
    const file = await disk.open(`${directory}/${name}`, "create");
    const encoder = new IndexEncoder(index);
    const limits = { bytesMax: freeBytes * CHECKPOINT_SPACE_SHARE, pacing };
    const sizeBytes = await closing(file, () => this.#writeBlocks(file, encoder, limits));
    await disk.syncDirectory(directory);
    return { sizeBytes, keys: encoder.keys };
  }

  /** Call before a tombstone is deleted. Returns true if that invalidates the checkpoint. */
  noteTombstoneDropped(main: number): boolean {
    if (this.revision === -1 || main <= this.revision) return false;
    this.discard();
    return true;
  }

  /** Invalidates the current checkpoint. */
  discard(): void {
    this.revision = -1;
    this.#file = undefined;
    this.#backend.delete("local", CHECKPOINT_KEY);
  }

  /** Removes all checkpoint files except the valid one. */
  async removeOthers(): Promise<void> {
    const { disk, directory } = this.#place;
    for (const name of await disk.list(directory)) {
      if (!FILE_NAME.test(name) || name === this.#file) continue;
      await disk.remove(`${directory}/${name}`);
    }
  }

  /**
   * Writes the encoded key index to `file`. Fails if it exceeds `bytesMax`, because a checkpoint is
   * optional and the WAL may need the disk space.
   */
  async #writeBlocks(
    file: OpenFile,
    encoder: IndexEncoder,
    { bytesMax, pacing }: { readonly bytesMax: number; readonly pacing: Pacing },
  ): Promise<number> {
    const writer = new ByteWriter(BLOCK_BYTES + BLOCK_BYTES / 4);
    let offset = 0;
    let revisions = 0;
    let hasMore = true;
    while (hasMore) {
      writer.reset();
      writer.fixed32(0);
      writer.fixed32(0);
      while (hasMore && writer.length < BLOCK_BYTES) {
        hasMore = encoder.write(writer, SLICE_REVISIONS);
        revisions += SLICE_REVISIONS;
        if (revisions >= CHECKPOINT_PACE * pacing.newRecords()) await pacing.rest();
      }
      const block = writer.view();
      if (offset + block.length > bytesMax)
        throw new Error("not enough free disk space for a checkpoint of the key index");
      block.writeUInt32LE(block.length - BLOCK_HEADER_BYTES, 0);
      block.writeUInt32LE(crc32c(0, block, BLOCK_HEADER_BYTES), 4);
      await file.writeDurable(block, offset);
      offset += block.length;
    }
    return offset;
  }

  async #unusedName(): Promise<string> {
    let highest = 0;
    for (const name of await this.#place.disk.list(this.#place.directory)) {
      highest = Math.max(highest, Number(FILE_NAME.exec(name)?.[1] ?? 0));
    }
    return checkpointName(highest + 1);
  }

  async #read(record: CheckpointRecord): Promise<KeyIndex> {
    const path = `${this.#place.directory}/${record.file}`;
    return closing(this.#place.disk.open(path, "read"), async (file) => {
      const size = await file.size();
      if (size !== record.sizeBytes) {
        throw new Error(`${path}: found ${size} bytes, expected ${record.sizeBytes}`);
      }
      const index = new KeyIndex();
      const decoder = new IndexDecoder(index);
      let offset = 0;
      while (offset < size) {
        const block = await readBlock(file, path, offset, size);
        decoder.read(block);
        offset += BLOCK_HEADER_BYTES + block.length;
        await this.#yieldToLoop();
      }
      decoder.finish();
      if (decoder.keys !== record.keys) {
        throw new Error(`${path}: found ${decoder.keys} keys, expected ${record.keys}`);
      }
      return index;
    });
  }
}

async function readBlock(
  file: OpenFile,
  path: string,
  offset: number,
  size: number,
): Promise<Buffer> {
  const header = Buffer.alloc(BLOCK_HEADER_BYTES);
  await file.read(header, offset);
  const length = header.readUInt32LE(0);
  if (length > size - offset - BLOCK_HEADER_BYTES) {
    throw new Error(`${path}: block at offset ${offset} extends beyond the end of the file`);
  }
  const block = Buffer.allocUnsafeSlow(length);
  await file.read(block, offset + BLOCK_HEADER_BYTES);
  const found = crc32c(0, block);
  const wanted = header.readUInt32LE(4);
  if (found !== wanted) {
    throw new Error(
      `${path}: block at offset ${offset} has checksum ${found.toString(16)}, ` +
        `expected ${wanted.toString(16)}`,
    );
  }
  return block;
}
