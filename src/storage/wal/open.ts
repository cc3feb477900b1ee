/** Creates a new WAL, or reopens one for appending after it has been read. */
import { parentOf } from "#base";
import type { Disk, OpenFile } from "#io";
import type { Entry, HardState } from "#wire";
import { RecordBuffer } from "./encoder.ts";
import { pageStart } from "./page-writer.ts";
import {
  marshalHardState,
  marshalMetadata,
  marshalSnapshot,
  RecordType,
  type WalMetadata,
  type WalSnapshot,
} from "./record.ts";
import type { WalReader } from "./reader.ts";
import { walExists, joinPath, SEGMENT_BYTES, segmentName } from "./segment.ts";
import { Wal, type WalOptions } from "./wal.ts";

const COPY_BYTES = 1024 * 1024;

export interface CreateWalOptions extends WalOptions {
  /** A new cluster's bootstrap records (RA-06), created atomically with the WAL. */
  readonly bootstrap?: {
    readonly entries: readonly Entry[];
    readonly hardState: HardState;
    /** The position of an existing store. The entries continue after it. */
    readonly snapshot?: WalSnapshot;
  };
}

/**
 * A new WAL under a temporary name, to be renamed from `from` to `to`. If the WAL directory already
 * exists, only the segment file is renamed; otherwise a whole directory is.
 */
interface Draft {
  readonly file: string;
  readonly from: string;
  readonly to: string;
}

/**
 * Chooses where a new WAL is built before it is renamed into place. An existing WAL directory is
 * reused, because it may be a mount point or hold quarantined segments.
 */
async function draftOf(disk: Disk, directory: string, name: string): Promise<Draft> {
  const isThere = await disk.exists(directory);
  if (isThere && (await walExists(disk, directory))) {
    throw Object.assign(new Error(`there is a log in ${directory}`), { code: "ENOTEMPTY" });
  }
  const to = isThere ? joinPath(directory, name) : directory;
  const from = `${to}.tmp`;
  if (await disk.exists(from)) await disk.remove(from);
  if (isThere) return { file: from, from, to };
  await disk.makeDirectory(from);
  return { file: joinPath(from, name), from, to };
}

/**
 * Creates a new member's WAL. `directory` must be missing or contain no segments. The WAL is built
 * under a temporary name and renamed, so a crash leaves a complete WAL or none.
 */
export async function createWal(
  disk: Disk,
  directory: string,
  metadata: WalMetadata,
  options: CreateWalOptions,
): Promise<Wal> {
  const { bootstrap } = options;
  const name = segmentName(0, 0);
  const draft = await draftOf(disk, directory, name);
  const file = await disk.open(draft.file, "create");
  await file.truncate(options.segmentBytes ?? SEGMENT_BYTES);
  const records = new RecordBuffer();
  records.addCrc(0);
  let crc = records.addRecord(RecordType.METADATA, 0, marshalMetadata(metadata));
  const start = { index: 0, term: 0 };
  crc = records.addRecord(RecordType.SNAPSHOT, crc, marshalSnapshot(start));
  if (bootstrap !== undefined) {
    if (bootstrap.snapshot !== undefined) {
      crc = records.addRecord(RecordType.SNAPSHOT, crc, marshalSnapshot(bootstrap.snapshot));
    }
    for (const entry of bootstrap.entries) crc = records.addEntry(crc, entry);
    crc = records.addRecord(RecordType.STATE, crc, marshalHardState(bootstrap.hardState));
  }
  await file.write(records.written, 0);
  await file.sync();
  await disk.syncDirectory(parentOf(draft.file));
  await disk.rename(draft.from, draft.to);
  await disk.syncDirectory(parentOf(draft.to));
  const position = {
    metadata,
    segments: [{ path: joinPath(directory, name), sequence: 0, firstIndex: 0 }],
    file,
    offset: records.length,
    lastPage: records.written.subarray(pageStart(records.length)),
    crc,
    lastIndex: bootstrap?.entries.at(-1)?.index ?? bootstrap?.snapshot?.index ?? 0,
    hardState: bootstrap?.hardState ?? { term: 0, vote: 0n, commit: 0 },
    snapshotIndex: bootstrap?.snapshot?.index ?? 0,
  };
  return new Wal(disk, directory, position, options);
}

/**
 * Opens a fully read WAL for appending. A torn tail is cut off, and the original segment is kept as
 * `<name>.broken`. Unused preallocated segments are removed.
 */
export async function resumeWal(reader: WalReader, options: WalOptions): Promise<Wal> {
  const { tail, metadata } = reader;
  if (tail === undefined || metadata === undefined) {
    throw new Error("the write-ahead log must be read to its end before it is appended to");
  }
  if (reader.lastIndex < reader.from.index) {
    throw new Error("a write-ahead log that is behind its store is not appended to");
  }
  const { disk, directory } = reader;
  for (const name of await disk.list(directory)) {
    if (/^\d+\.tmp$/.test(name)) await disk.remove(joinPath(directory, name));
  }
  const segment = tail.segments.at(-1);
  if (segment === undefined) throw new Error("the write-ahead log has no segment to append to");
  const file = await disk.open(segment.path, "write");
  if (tail.torn !== undefined) await keepBroken(disk, file, directory);
  // Zero everything after the tail, so that crash leftovers are never read as records.
  await file.truncate(tail.offset);
  await file.truncate(Math.max(options.segmentBytes ?? SEGMENT_BYTES, tail.offset));
  await file.sync();
  // A killed process may have renamed a segment without syncing the directory. A power loss would
  // then lose that segment, including everything appended from now on.
  await disk.syncDirectory(directory);
  const lastPage = Buffer.alloc(tail.offset - pageStart(tail.offset));
  await file.read(lastPage, pageStart(tail.offset));
  const position = {
    metadata,
    segments: tail.segments,
    file,
    offset: tail.offset,
    lastPage,
    crc: tail.crc,
    lastIndex: reader.lastIndex,
    hardState: reader.hardState,
    snapshotIndex: reader.snapshots.at(-1)?.index ?? 0,
  };
  return new Wal(disk, directory, position, options);
}

/** Where `resumeWal` keeps a segment as it was before its torn tail was cut. */
export function brokenPath(segmentPath: string): string {
  return `${segmentPath}.broken`;
}

/**
 * Copies a segment for inspection before its tail is cut. A torn tail often comes from a full disk,
 * so lack of space for the copy must not keep the member from starting.
 */
async function keepBroken(disk: Disk, file: OpenFile, directory: string): Promise<void> {
  const path = brokenPath(file.path);
  if (await disk.exists(path)) await disk.remove(path);
  const copy = await disk.open(path, "create");
  let isWhole = false;
  try {
    await copyUsed(file, copy);
    isWhole = true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
  } finally {
    await copy.close();
  }
  if (!isWhole) await disk.remove(path);
  await disk.syncDirectory(directory);
}

/** Makes a sparse copy, since most of a segment may be zeros. */
async function copyUsed(file: OpenFile, copy: OpenFile): Promise<void> {
  const bytes = Buffer.allocUnsafeSlow(COPY_BYTES);
  const zeros = Buffer.alloc(COPY_BYTES);
  let offset = 0;
  for (let count = bytes.length; count === bytes.length; offset += count) {
    count = await file.read(bytes, offset);
    const chunk = bytes.subarray(0, count);
    if (!chunk.equals(zeros.subarray(0, count))) await copy.write(chunk, offset);
  }
  await copy.truncate(offset);
  await copy.sync();
}
