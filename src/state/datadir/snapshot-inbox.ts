/**
 * Receives snapshots from other members into `member/snap`, one file each.
 *
 * A partial file is named `<from>-<term>-<index>.part` (16 hex digits each), or `.store.part` for
 * the native store format. A complete one is named `<index>.snap.db` (SN-02).
 *
 * Nothing here needs to be durable: the leader resends a snapshot until a store has been built from
 * it. So startup removes all leftovers. After a broken connection the partial file is kept, and the
 * sender can resume from `offset`.
 */
import { assert, BackgroundSync, closing, codeOf, hex16, TransferChecksum } from "#base";
import { type Digests, type Disk, DiskTooFull, type OpenFile } from "#io";
import type { SnapshotFormat } from "#peer-api";
import { BlockWriter } from "./block-writer.ts";

/** The limit on concurrent transfers: one from the leader and one from the previous leader. */
const ARRIVALS_MAX = 2;
/** How many interrupted transfers are kept for their senders to resume. */
const PARTS_MAX = 2;
const READ_BYTES = 1024 * 1024;
/** The most bytes written ahead of a sync. A larger sync would stall the WAL's syncs. */
const UNSYNCED_BYTES_MAX = 4 * 1024 * 1024;

export interface SnapshotName {
  readonly from: bigint;
  readonly index: number;
  readonly term: number;
  /**
   * The snapshot's format, "bbolt" by default. A transfer can be resumed only in the same format.
   */
  readonly format?: SnapshotFormat;
}

export interface Arrival extends SnapshotName {
  /**
   * Whether the store is mostly outside the sender's page cache. If so, the receiver bypasses its
   * page cache too.
   */
  readonly isCold?: boolean;
  /** The size of the whole file. 0 or missing if the sender does not say. */
  readonly sizeBytes?: number | undefined;
  /** Where in the file the chunks begin. */
  readonly offset: number;
  /** The snapshot's bytes. Chunks are pulled one at a time, as fast as the disk accepts them. */
  readonly chunks: AsyncIterable<Buffer>;
  /** The sender's checksum of the whole file, read after the last chunk; undefined = unknown. */
  checksum(): Buffer | undefined;
}

/** A snapshot transfer was refused. The sender may try again. */
export class ArrivalRefused extends Error {
  constructor(message: string) {
    super(message);
    this.name = "ArrivalRefused";
  }
}

interface InboxHost {
  readonly disk: Disk;
  readonly digests: Digests;
}

export class SnapshotInbox {
  readonly #disk: Disk;
  readonly #digests: Digests;
  readonly #directory: string;
  readonly #arriving = new Set<string>();
  /** Interrupted transfers by path, oldest first. */
  readonly #parts = new Map<string, TransferChecksum>();

  private constructor({ disk, digests }: InboxHost, directory: string) {
    this.#disk = disk;
    this.#digests = digests;
    this.#directory = directory;
  }

  /** Creates the directory, and removes any snapshots that an earlier process left in it. */
  static async open(host: InboxHost, directory: string): Promise<SnapshotInbox> {
    const { disk } = host;
    await disk.makeDirectory(directory, 0o700);
    for (const name of await disk.list(directory)) {
      if (/\.(part|snap\.db)$/.test(name)) await disk.remove(`${directory}/${name}`);
    }
    return new SnapshotInbox(host, directory);
  }

  /** The offset at which a transfer can resume; 0 if there is no partial file, or it is in use. */
  async offset(name: SnapshotName): Promise<number> {
    const path = this.#partPath(name);
    if (this.#arriving.has(path) || !this.#parts.has(path)) return 0;
    return closing(this.#disk.open(path, "read"), (file) => file.size());
  }

  /**
   * Receives a snapshot, and resolves with the path of the complete file, which the caller must
   * `remove`. Rejects with ArrivalRefused (such as on a checksum mismatch), with the error of
   * `chunks` if the transfer is interrupted (the partial file is then kept), or with a disk error.
   */
  async receive(arrival: Arrival): Promise<string> {
    const path = this.#partPath(arrival);
    if (this.#arriving.has(path)) {
      throw new ArrivalRefused("the same snapshot is arriving on another connection");
    }
    if (this.#arriving.size >= ARRIVALS_MAX) {
      throw new ArrivalRefused(`${this.#arriving.size} other snapshots are arriving`);
    }
    this.#arriving.add(path);
    try {
      return await this.#receive(arrival, path);
    } finally {
      this.#arriving.delete(path);
    }
  }

  /** Removes a file that `receive` returned. */
  async remove(path: string): Promise<void> {
    if (await this.#disk.exists(path)) await this.#disk.remove(path);
  }

  async #receive(arrival: Arrival, path: string): Promise<string> {
    const disk = this.#disk;
    const checksum =
      this.#parts.get(path)?.rewound(arrival.offset) ?? new TransferChecksum(this.#digests);
    const file = await this.#openPart(arrival, path);
    try {
      await this.#requireSpace(arrival);
      await this.#writeChunks(arrival, file, checksum);
    } catch (error) {
      await file.close();
      if (error instanceof TransferInterrupted) await this.#keep(path, checksum);
      else await disk.remove(path);
      // Free space for the next attempt: the senders of kept partial files may never return.
      if (codeOf(error) === "ENOSPC") await this.#keepAtMost(0);
      throw error instanceof TransferInterrupted ? error.cause : error;
    }
    await file.close();
    const complete = `${this.#directory}/${hex16(arrival.index)}.snap.db`;
    if (await disk.exists(complete)) await disk.remove(complete);
    await disk.rename(path, complete);
    // Remove other partial files: building a store from this one needs the space.
    await this.#keepAtMost(0);
    return complete;
  }

  /** Refuses a file that cannot fit, because filling the disk would also stop the WAL. */
  async #requireSpace({ sizeBytes = 0, offset }: Arrival): Promise<void> {
    if (sizeBytes === 0) return;
    const { freeBytes } = await this.#disk.space(this.#directory);
    if (sizeBytes - offset <= freeBytes) return;
    throw new DiskTooFull(this.#directory, sizeBytes, freeBytes + offset);
  }

  /** Opens the partial file to resume, or creates a new one. */
  async #openPart(arrival: Arrival, path: string): Promise<OpenFile> {
    const isKept = this.#parts.delete(path);
    if (!isKept || arrival.offset === 0) {
      if (isKept) await this.#disk.remove(path);
      if (arrival.offset > 0) {
        throw new ArrivalRefused(
          `the transfer resumes at byte ${arrival.offset}, but there is no partial file`,
        );
      }
      return this.#disk.open(path, "create");
    }
    const file = await this.#disk.open(path, "write");
    const size = await file.size();
    if (arrival.offset <= size) {
      await file.truncate(arrival.offset);
      return file;
    }
    await file.close();
    await this.#disk.remove(path);
    throw new ArrivalRefused(
      `the transfer resumes at byte ${arrival.offset}, but the partial file has ${size} bytes`,
    );
  }

  async #writeChunks(arrival: Arrival, file: OpenFile, checksum: TransferChecksum): Promise<void> {
    await catchUp(file, checksum, arrival.offset);
    assert(checksum.offset === arrival.offset, "the checksum must cover the kept bytes");
    const sync = new BackgroundSync(() => file.sync());
    let syncedOffset = arrival.offset;
    const writer = new BlockWriter(arrival.offset, async (bytes, offset) => {
      if (arrival.format !== "store") return file.write(bytes, offset);
      // A file in the native format becomes the store as it is, so it must be written durably.
      if (arrival.isCold === true && file.writeUncached) return file.writeUncached(bytes, offset);
      if (offset - syncedOffset >= UNSYNCED_BYTES_MAX) {
        await sync.finished();
        syncedOffset = offset;
      }
      await file.write(bytes, offset);
      sync.begin();
    });
    const chunks = arrival.chunks[Symbol.asyncIterator]();
    try {
      for (;;) {
        const step = await nextOf(chunks);
        if (step.done === true) break;
        checksum.update(step.value);
        await writer.write(step.value);
      }
    } finally {
      await chunks.return?.();
      // Flush even after an interruption, so that a disk error is noticed and the partial file is
      // removed instead of being resumed.
      try {
        await writer.end();
      } finally {
        await sync.finished();
      }
    }
    assert(writer.offset === checksum.offset, "every checksummed byte must be written");
    const wanted = arrival.checksum();
    const found = checksum.end();
    if (wanted !== undefined && !wanted.equals(found)) {
      throw new ArrivalRefused(
        `its checksum is ${found.toString("hex")}, but the sender's is ${wanted.toString("hex")}`,
      );
    }
  }

  /** Keeps a partial file for resuming, and removes the oldest beyond PARTS_MAX. */
  async #keep(path: string, checksum: TransferChecksum): Promise<void> {
    this.#parts.set(path, checksum);
    await this.#keepAtMost(PARTS_MAX);
  }

  async #keepAtMost(count: number): Promise<void> {
    for (const oldest of this.#parts.keys()) {
      if (this.#parts.size <= count) return;
      this.#parts.delete(oldest);
      await this.#disk.remove(oldest);
    }
  }

  #partPath({ from, index, term, format }: SnapshotName): string {
    const id = hex16(from);
    const end = format === "store" ? "store.part" : "part";
    return `${this.#directory}/${id}-${hex16(term)}-${hex16(index)}.${end}`;
  }
}

/** The chunk stream failed. The bytes received so far are valid. */
class TransferInterrupted extends Error {
  constructor(cause: unknown) {
    super("broken off", { cause });
  }
}

async function nextOf(chunks: AsyncIterator<Buffer>): Promise<IteratorResult<Buffer>> {
  try {
    return await chunks.next();
  } catch (error) {
    throw new TransferInterrupted(error);
  }
}

/** Reads the file to advance the checksum from its current offset to `endOffset`. */
async function catchUp(
  file: OpenFile,
  checksum: TransferChecksum,
  endOffset: number,
): Promise<void> {
  const bytes = Buffer.allocUnsafeSlow(Math.min(READ_BYTES, endOffset));
  for (let { offset } = checksum; offset < endOffset;) {
    const wanted = Math.min(bytes.length, endOffset - offset);
    const count = await file.read(bytes.subarray(0, wanted), offset);
    if (count === 0) throw new ArrivalRefused(`the partial file has shrunk to ${offset} bytes`);
    checksum.update(bytes.subarray(0, count));
    offset += count;
  }
}
