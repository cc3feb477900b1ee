/**
 * Reads and writes a WAL by etcd's rules, to convert a data directory from or to etcd.
 *
 * reader.ts enforces what a Holdfast member guarantees about its own WAL. etcd guarantees less: a
 * kill can leave the record of a snapshot that was never installed, and a store that is ahead of
 * the WAL. So this reader accepts such a WAL, and leaves it to the caller to handle these cases.
 */
import type { Disk } from "#io";
import type { Entry, HardState } from "#wire";
import { RecordBuffer } from "./encoder.ts";
import { WalCorrupt } from "./errors.ts";
import {
  marshalHardState,
  marshalMetadata,
  marshalSnapshot,
  readEntry,
  readHardState,
  readMetadata,
  readSnapshot,
  RecordType,
  type WalMetadata,
  type WalSnapshot,
} from "./record.ts";
import { listSegments, segmentName } from "./segment.ts";
import { SegmentReader } from "./segment-reader.ts";

export interface EtcdLog {
  readonly metadata: WalMetadata;
  readonly hardState: HardState;
  /**
   * The snapshot records, oldest first. Omits records beyond the commit index, whose snapshots were
   * never installed.
   */
  readonly snapshots: readonly WalSnapshot[];
  /** The wanted entries, ascending, without those that a later leader replaced. */
  readonly entries: readonly Entry[];
  /** The WAL has every entry from `firstIndex` to `lastIndex`. */
  readonly firstIndex: number;
  readonly lastIndex: number;
}

/**
 * Reads an etcd WAL without modifying it, and keeps the entries that `isWanted` selects. An entry's
 * data is valid only during that callback. A partly written last record is ignored. Throws
 * WalCorrupt.
 */
export async function readEtcdLog(
  disk: Disk,
  directory: string,
  isWanted: (entry: Entry) => boolean,
): Promise<EtcdLog> {
  const log = new Collector(isWanted);
  for await (const segment of windowsOf(disk, directory)) log.takeAll(segment);
  const { metadata, hardState, entries, firstIndex, lastIndex } = log;
  if (metadata === undefined) {
    const wanted = "a metadata record";
    throw new WalCorrupt({ path: directory, offset: 0, found: "the end of the log", wanted });
  }
  const snapshots = log.snapshots.filter(({ index }) => index <= hardState.commit);
  return { metadata, hardState, snapshots, entries, firstIndex, lastIndex };
}

/**
 * The entries from `first` to `last`, in batches, for a range too long to hold in memory. No entry
 * in it may have been replaced by a later leader. Throws WalCorrupt.
 */
export async function* etcdEntries(
  disk: Disk,
  directory: string,
  first: number,
  last: number,
): AsyncGenerator<readonly Entry[]> {
  const log = new Collector(({ index }) => index >= first && index <= last);
  for await (const segment of windowsOf(disk, directory)) {
    log.takeAll(segment);
    if (log.entries.length > 0) yield log.entries.splice(0);
  }
}

/**
 * Yields a segment's reader each time it has loaded more records. The caller must consume them all
 * before continuing.
 */
async function* windowsOf(disk: Disk, directory: string): AsyncGenerator<SegmentReader> {
  const segments = await listSegments(disk, directory);
  let crc: number | undefined;
  for (const [position, { path }] of segments.entries()) {
    const isLast = position === segments.length - 1;
    const segment = new SegmentReader(await disk.open(path, "read"), { isLast, crc });
    try {
      await segment.open();
      while (!segment.isAtEnd) {
        yield segment;
        if (!segment.isAtEnd) await segment.fill();
      }
      if (isLast) await segment.checkBeyond();
    } finally {
      await segment.close();
    }
    crc = segment.crc;
  }
}

class Collector {
  metadata: WalMetadata | undefined;
  hardState: HardState = { term: 0, vote: 0n, commit: 0 };
  readonly snapshots: WalSnapshot[] = [];
  readonly entries: Entry[] = [];
  firstIndex = 1;
  lastIndex = 0;
  readonly #isWanted: (entry: Entry) => boolean;

  constructor(isWanted: (entry: Entry) => boolean) {
    this.#isWanted = isWanted;
  }

  takeAll(segment: SegmentReader): void {
    for (let type = segment.next(); type !== 0; type = segment.next()) this.#take(type, segment);
  }

  #take(type: number, segment: SegmentReader): void {
    const read = <T>(decode: (bytes: Buffer, lo: number, hi: number) => T | undefined): T => {
      const record = decode(segment.window, segment.frame.dataLo, segment.frame.dataHi);
      if (record === undefined) throw segment.fault("malformed data", `a record of type ${type}`);
      return record;
    };
    if (type === RecordType.ENTRY) this.#takeEntry(read(readEntry));
    else if (type === RecordType.STATE) this.hardState = read(readHardState);
    else if (type === RecordType.METADATA) this.metadata = read(readMetadata);
    else if (type === RecordType.SNAPSHOT) this.#takeSnapshot(read(readSnapshot));
  }

  #takeEntry(entry: Entry): void {
    const { index } = entry;
    if (index > this.lastIndex + 1 || index < this.firstIndex) this.firstIndex = index;
    this.#truncate(index);
    this.lastIndex = index;
    if (this.#isWanted(entry)) this.entries.push({ ...entry, data: Buffer.from(entry.data) });
  }

  /**
   * Handles a snapshot record. A snapshot is committed, so an entry that conflicts with it is
   * dropped, along with all later entries.
   */
  #takeSnapshot(snapshot: WalSnapshot): void {
    this.snapshots.push(snapshot);
    const entry = this.entries.findLast(({ index }) => index === snapshot.index);
    if (entry === undefined || entry.term === snapshot.term) return;
    this.#truncate(snapshot.index);
    this.firstIndex = snapshot.index + 1;
    this.lastIndex = snapshot.index;
  }

  #truncate(from: number): void {
    while ((this.entries.at(-1)?.index ?? 0) >= from) this.entries.pop();
  }
}

export interface LogContent {
  readonly metadata: WalMetadata;
  /** The store's last applied entry. At index 0, `entries` starts at index 1. */
  readonly snapshot: WalSnapshot;
  readonly entries: readonly Entry[];
  readonly hardState: HardState;
}

/** Encodes a complete WAL as a single segment file, which both etcd and Holdfast can open. */
export function encodeLog(content: LogContent): { readonly name: string; readonly bytes: Buffer } {
  const { metadata, snapshot, entries, hardState } = content;
  const records = new RecordBuffer();
  records.addCrc(0);
  let crc = records.addRecord(RecordType.METADATA, 0, marshalMetadata(metadata));
  crc = records.addRecord(RecordType.SNAPSHOT, crc, marshalSnapshot({ index: 0, term: 0 }));
  if (snapshot.index > 0) {
    crc = records.addRecord(RecordType.SNAPSHOT, crc, marshalSnapshot(snapshot));
  }
  for (const entry of entries) crc = records.addEntry(crc, entry);
  records.addRecord(RecordType.STATE, crc, marshalHardState(hardState));
  return { name: segmentName(0, 0), bytes: Buffer.from(records.written) };
}
