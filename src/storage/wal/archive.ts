/**
 * Archived WAL segments: the entries that a backup keeps between two snapshots.
 *
 * Format: an etcd segment (WL-02 to WL-05) with a CRC record, metadata, a snapshot record for the
 *   position before the first entry, the entries, and a final hard state that commits the last
 *   entry. The metadata has one extra free-text field, which etcd skips.
 * Invariant: an incomplete file is rejected. A torn tail cannot occur, because the file gets its
 *   final name only after it is complete.
 */
import { ByteReader, ByteWriter, MalformedError } from "#base";
import type { ReadableFile } from "#io";
import type { Entry } from "#wire";
import { RecordBuffer } from "./encoder.ts";
import { WalCorrupt } from "./errors.ts";
import {
  marshalHardState,
  marshalMetadata,
  marshalSnapshot,
  readEntry,
  readHardState,
  readSnapshot,
  RecordType,
  type WalMetadata,
} from "./record.ts";
import type { LogPoint } from "./reader.ts";
import { SegmentReader } from "./segment-reader.ts";

/** The protobuf tag of the note in the metadata: field 100, length-delimited. */
const NOTE_TAG = 100 * 8 + 2;

/** The header of an archived segment. */
export interface ArchiveHead extends WalMetadata {
  /** The position before the first entry, which has index `after.index + 1`. */
  readonly after: LogPoint;
  /** Free text chosen by the writer. */
  readonly note: string;
}

/** Encodes an archived segment in chunks, holding only one chunk in memory. */
export class ArchiveWriter {
  readonly #records = new RecordBuffer();
  #crc: number;
  #last: LogPoint;

  constructor(head: ArchiveHead) {
    this.#records.addCrc(0);
    this.#crc = this.#records.addRecord(RecordType.METADATA, 0, marshalHead(head));
    this.#crc = this.#records.addRecord(
      RecordType.SNAPSHOT,
      this.#crc,
      marshalSnapshot(head.after),
    );
    this.#last = head.after;
  }

  /** The position of the last entry so far. */
  get last(): LogPoint {
    return this.#last;
  }

  /** Encodes entries, which must directly follow those added before. */
  add(entries: readonly Entry[]): void {
    for (const entry of entries) this.#crc = this.#records.addEntry(this.#crc, entry);
    this.#last = entries.at(-1) ?? this.#last;
  }

  /** Adds the final record. Call it after the last `add` and before the last `take`. */
  end(): void {
    const { index, term } = this.#last;
    const state = marshalHardState({ term, vote: 0n, commit: index });
    this.#crc = this.#records.addRecord(RecordType.STATE, this.#crc, state);
  }

  /** Returns the bytes encoded since the last call. The caller owns them. */
  take(): Buffer {
    const bytes = Buffer.from(this.#records.written);
    this.#records.clear();
    return bytes;
  }
}

function marshalHead({ note, ...metadata }: ArchiveHead): Buffer {
  const writer = new ByteWriter(256);
  writer.uint(NOTE_TAG);
  writer.utf8(note);
  return Buffer.concat([marshalMetadata(metadata), writer.view()]);
}

/** Reads an archived segment from its start. */
export class ArchiveReader {
  readonly head: ArchiveHead;
  readonly #segment: SegmentReader;
  readonly #file: ReadableFile;

  private constructor(file: ReadableFile, segment: SegmentReader, head: ArchiveHead) {
    this.#file = file;
    this.#segment = segment;
    this.head = head;
  }

  /** Reads the header. Throws WalCorrupt or a disk error. */
  static async open(file: ReadableFile): Promise<ArchiveReader> {
    const segment = new SegmentReader(file, { isLast: false, crc: undefined });
    await segment.open();
    await expect(segment, file, RecordType.CRC, "a crc record");
    await expect(segment, file, RecordType.METADATA, "a metadata record");
    const metadata = readHead(segment.data());
    if (metadata === undefined) throw segment.fault("no metadata", "member, cluster and a note");
    await expect(segment, file, RecordType.SNAPSHOT, "the point before the entries");
    const { dataLo, dataHi } = segment.frame;
    const after = readSnapshot(segment.window, dataLo, dataHi);
    if (after === undefined) throw segment.fault("no point", "index and term");
    const { index, term } = after;
    return new ArchiveReader(file, segment, { ...metadata, after: { index, term } });
  }

  /**
   * Yields the entries in order and without gaps, in batches of about 1 MiB that the caller owns.
   * Ends normally only if the file is complete. Throws WalCorrupt or a disk error.
   */
  async *batches(): AsyncGenerator<Entry[], void, void> {
    const segment = this.#segment;
    let last = this.head.after;
    let batch: Entry[] = [];
    for (;;) {
      const type = segment.next();
      if (type === RecordType.ENTRY) {
        last = this.#entry(last, batch);
      } else if (type === RecordType.STATE) {
        await this.#checkEnd(last);
        yield batch;
        return;
      } else if (type === 0 && !segment.isAtEnd) {
        if (batch.length > 0) yield batch;
        batch = [];
        await segment.fill();
      } else {
        throw this.#cut(last);
      }
    }
  }

  #entry(last: LogPoint, batch: Entry[]): LogPoint {
    const segment = this.#segment;
    const { dataLo, dataHi } = segment.frame;
    const entry = readEntry(segment.window, dataLo, dataHi);
    if (entry === undefined) throw segment.fault("an undecodable entry", "a raftpb.Entry");
    if (entry.index !== last.index + 1 || entry.term < last.term) {
      const found = `entry ${entry.index} of term ${entry.term}`;
      throw segment.fault(found, `entry ${last.index + 1} of term ${last.term} or later`);
    }
    batch.push(entry);
    return entry;
  }

  async #checkEnd(last: LogPoint): Promise<void> {
    const segment = this.#segment;
    const { dataLo, dataHi } = segment.frame;
    const state = readHardState(segment.window, dataLo, dataHi);
    if (state?.commit !== last.index || state.term !== last.term) throw this.#cut(last);
    const sizeBytes = await this.#file.size();
    if (segment.offset === sizeBytes) return;
    const found = `${sizeBytes - segment.offset} bytes after the last record`;
    throw segment.fault(found, "the end of the file");
  }

  #cut(last: LogPoint): WalCorrupt {
    const wanted = `a state that commits entry ${last.index}: the file may be truncated`;
    return this.#segment.fault("no matching final record", wanted);
  }
}

/** Steps to the next record, which must have this type. */
async function expect(
  segment: SegmentReader,
  file: ReadableFile,
  type: number,
  wanted: string,
): Promise<void> {
  let found = segment.next();
  while (found === 0 && !segment.isAtEnd) {
    await segment.fill();
    found = segment.isAtEnd ? 0 : segment.next();
  }
  if (found === type) return;
  const shown = found === 0 ? "the end of the file" : `record type ${found}`;
  throw new WalCorrupt({ path: file.path, offset: segment.offset, found: shown, wanted });
}

function readHead(data: Buffer): Omit<ArchiveHead, "after"> | undefined {
  let nodeId: bigint | undefined;
  let clusterId: bigint | undefined;
  let note: string | undefined;
  try {
    const reader = new ByteReader(data, 0, data.length);
    while (reader.pos < reader.end) {
      const tag = reader.tag();
      if (tag === 0x08) nodeId = reader.bigUint();
      else if (tag === 0x10) clusterId = reader.bigUint();
      else if (tag === NOTE_TAG) note = reader.utf8();
      else return undefined;
    }
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    return undefined;
  }
  if (nodeId === undefined || clusterId === undefined || note === undefined) return undefined;
  return { nodeId, clusterId, note };
}
