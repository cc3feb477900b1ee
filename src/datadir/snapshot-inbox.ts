/**
 * Snapshots on their way in from other members: files in `member/snap`, one for each snapshot.
 *
 * Shape: `<from>-<term>-<index>.part` while it arrives, in 16 hex digits each, `.store.part` when
 *   it is a store's own file; `<index>.snap.db` when it is whole (SN-02).
 *
 * Nothing here is made durable: a snapshot counts once a store was made from it, and until then the
 * leader sends it again. So a start removes whatever is left, and a connection that breaks does
 * not: the sender may go on from `offset`.
 */
import { TransferChecksum } from "../base/index.ts";
import type { Digests, Disk, OpenFile, SnapshotFormat } from "../io/index.ts";
import { BlockWriter } from "./block-writer.ts";

/** Arrivals at a time: of the leader and of one that was leader a moment ago. */
const ARRIVALS_MAX = 2;
/** Broken-off parts that are kept for their senders. */
const PARTS_MAX = 2;
const READ_BYTES = 1024 * 1024;

export interface SnapshotName {
  readonly from: bigint;
  readonly index: number;
  readonly term: number;
  /** Parts of one are no part of the other. Missing = "bbolt". */
  readonly format?: SnapshotFormat;
}

export interface Arrival extends SnapshotName {
  /** As SnapshotImage.isCold. */
  readonly isCold?: boolean;
  /** Where in the file the chunks begin. */
  readonly offset: number;
  /** Taken one by one, as fast as the disk takes them. */
  readonly chunks: AsyncIterable<Buffer>;
  /** Of the whole file, asked for after the last chunk; undefined = not known. */
  checksum(): Buffer | undefined;
}

/** Why a snapshot was not taken; its sender may try again. */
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
  /** Broken off, by their paths, oldest first. */
  readonly #parts = new Map<string, TransferChecksum>();

  private constructor({ disk, digests }: InboxHost, directory: string) {
    this.#disk = disk;
    this.#digests = digests;
    this.#directory = directory;
  }

  /** Makes the directory and removes everything that an earlier process has left in it. */
  static async open(host: InboxHost, directory: string): Promise<SnapshotInbox> {
    const { disk } = host;
    await disk.makeDirectory(directory, 0o700);
    for (const name of await disk.list(directory)) {
      if (/\.(part|snap\.db)$/.test(name)) await disk.remove(`${directory}/${name}`);
    }
    return new SnapshotInbox(host, directory);
  }

  /** Bytes of the snapshot that are here already; 0 while it arrives. */
  async offset(name: SnapshotName): Promise<number> {
    const path = this.#partPath(name);
    if (this.#arriving.has(path) || !this.#parts.has(path)) return 0;
    const file = await this.#disk.open(path, "read");
    try {
      return await file.size();
    } finally {
      await file.close();
    }
  }

  /**
   * Settles with the path of the whole file, which is the caller's to `remove`. Rejects with
   * ArrivalRefused when the file is not the one that was sent, with what the chunks throw when they
   * break off (what has come is then kept), with what the disk throws when it takes no more.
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

  /** A file that `receive` has given out. */
  async remove(path: string): Promise<void> {
    if (await this.#disk.exists(path)) await this.#disk.remove(path);
  }

  async #receive(arrival: Arrival, path: string): Promise<string> {
    const disk = this.#disk;
    const checksum =
      this.#parts.get(path)?.rewound(arrival.offset) ?? new TransferChecksum(this.#digests);
    const file = await this.#openPart(arrival, path);
    try {
      await this.#take(arrival, file, checksum);
    } catch (error) {
      await file.close();
      if (error instanceof BrokenOff) await this.#keep(path, checksum);
      else await disk.remove(path);
      // The next attempt needs the room more than senders that may never come again.
      if ((error as { code?: unknown }).code === "ENOSPC") await this.#keepAtMost(0);
      throw error instanceof BrokenOff ? error.cause : error;
    }
    await file.close();
    const whole = `${this.#directory}/${hex16(arrival.index)}.snap.db`;
    if (await disk.exists(whole)) await disk.remove(whole);
    await disk.rename(path, whole);
    // The store that is made from it needs their room.
    await this.#keepAtMost(0);
    return whole;
  }

  /** The part to go on with, or a new one. */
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

  async #take(arrival: Arrival, file: OpenFile, checksum: TransferChecksum): Promise<void> {
    await catchUp(file, checksum, arrival.offset);
    const writer = new BlockWriter(arrival.offset, (bytes, offset) => {
      if (arrival.format !== "store") return file.write(bytes, offset);
      // A store's own file will count as it is.
      if (arrival.isCold === true && file.writeUncached) return file.writeUncached(bytes, offset);
      return file.writeDurable(bytes, offset);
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
      await writer.end();
    }
    const wanted = arrival.checksum();
    const found = checksum.end();
    if (wanted !== undefined && !wanted.equals(found)) {
      throw new ArrivalRefused(
        `its checksum is ${found.toString("hex")}, but the sender's is ${wanted.toString("hex")}`,
      );
    }
  }

  /** Of broken-off parts the newest few stay. */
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
    const id = from.toString(16).padStart(16, "0");
    const end = format === "store" ? "store.part" : "part";
    return `${this.#directory}/${id}-${hex16(term)}-${hex16(index)}.${end}`;
  }
}

/** The chunks ended with an error: what has come is good. */
class BrokenOff extends Error {
  constructor(cause: unknown) {
    super("broken off", { cause });
  }
}

async function nextOf(chunks: AsyncIterator<Buffer>): Promise<IteratorResult<Buffer>> {
  try {
    return await chunks.next();
  } catch (error) {
    throw new BrokenOff(error);
  }
}

/** Brings the checksum from where it stands to `endOffset`. */
async function catchUp(
  file: OpenFile,
  checksum: TransferChecksum,
  endOffset: number,
): Promise<void> {
  const bytes = Buffer.allocUnsafeSlow(Math.min(READ_BYTES, endOffset));
  for (let { offset } = checksum; offset < endOffset; ) {
    const wanted = Math.min(bytes.length, endOffset - offset);
    const count = await file.read(bytes.subarray(0, wanted), offset);
    if (count === 0) throw new ArrivalRefused(`the partial file has shrunk to ${offset} bytes`);
    checksum.update(bytes.subarray(0, count));
    offset += count;
  }
}

function hex16(value: number): string {
  return value.toString(16).padStart(16, "0");
}
