/**
 * Replays the WAL from a given position to recover its entries, hard state and tail.
 *
 * Entries that a later leader replaced are never returned: an entry is yielded once a hard state
 * record commits it, and uncommitted entries are yielded at the end. Memory therefore holds one
 * batch plus the entries beyond the latest commit index seen.
 *
 * See segment-reader.ts for record parsing and wal.ts for appending.
 */
import type { Disk } from "#io";
import type { Entry, HardState } from "#wire";
import { WalCorrupt } from "./errors.ts";
import {
  readEntry,
  readHardState,
  readMetadata,
  readSnapshot,
  RecordType,
  type WalMetadata,
  type WalSnapshot,
} from "./record.ts";
import { listSegments, type Segment, segmentHolding } from "./segment.ts";
import { SegmentReader, type TornTail } from "./segment-reader.ts";
import { TermRuns } from "./term-runs.ts";

/** Limits of one yielded batch. The byte limit is approximate. */
const BATCH_ENTRIES_MAX = 4096;
const BATCH_BYTES_MAX = 1024 * 1024;

/** A log position, usually the store's last applied entry; {0, 0} for an empty store. */
export interface LogPoint {
  readonly index: number;
  readonly term: number;
}

/** Where appending resumes. */
export interface WalTail {
  readonly segments: readonly Segment[];
  readonly offset: number;
  readonly crc: number;
  readonly torn: TornTail | undefined;
}

export class WalReader {
  readonly disk: Disk;
  readonly directory: string;
  readonly #segments: readonly Segment[];
  /** The last entry that the store has applied. */
  readonly from: LogPoint;
  readonly #first: number;
  /** Contiguous entries after `from` that have not been yielded yet. */
  #held: Entry[] = [];
  /** Index of the last entry read so far, or of the snapshot that replaced the log. */
  #newestIndex: number;
  #newestTerm = 0;
  /** Terms of the current entries, including those up to `from`. Undefined before the first. */
  #terms: TermRuns | undefined;
  #isDone = false;
  #tail: WalTail | undefined;

  metadata: WalMetadata | undefined;
  /** The latest hard state. Its commit index may lag behind the store's applied index (WL-11). */
  hardState: HardState = { term: 0, vote: 0n, commit: 0 };
  /** The last `SNAPSHOTS_MAX` snapshot records seen, oldest first. */
  readonly snapshots: WalSnapshot[] = [];
  /**
   * Index of the last entry, final once reading ends. If it is below `from.index`, the WAL is
   * behind the store: the two do not belong together (DB-02), and nothing may be appended.
   */
  lastIndex: number;
  lastTerm: number;

  constructor(
    place: { disk: Disk; directory: string },
    segments: readonly Segment[],
    from: LogPoint,
    // Reading starts at this index if it is lower than `from.index`, to learn the terms of earlier
    // entries. They are needed to tell whether a snapshot record conflicts with the log, which
    // would invalidate the entries after it.
    termsFrom = from.index,
  ) {
    this.disk = place.disk;
    this.directory = place.directory;
    this.#segments = segments;
    this.from = from;
    this.#first = Math.max(0, segmentHolding(segments, Math.min(termsFrom, from.index)));
    // A segment's name holds the index after the last entry written before it.
    this.#newestIndex = Math.max((segments[this.#first]?.firstIndex ?? 0) - 1, 0);
    this.lastIndex = from.index;
    this.lastTerm = from.term;
  }

  /**
   * The terms of the entries read from disk. `baseIndex` is the index before the first usable
   * entry. Complete once `batches` has ended, after which the caller owns it.
   */
  get terms(): TermRuns {
    return this.#terms ?? new TermRuns(this.from.index, this.from.term);
  }

  /** Where appending resumes. Known once `batches` has ended. */
  get tail(): WalTail | undefined {
    return this.#tail;
  }

  /**
   * Yields the entries after `from` in order, without gaps or duplicates. The caller owns each
   * batch and its entry data. Throws WalCorrupt or a disk error.
   */
  async *batches(): AsyncGenerator<Entry[], void, void> {
    let crc: number | undefined;
    for (let position = this.#first; position < this.#segments.length; position += 1) {
      const { path } = this.#segments[position] as Segment;
      const isLast = position === this.#segments.length - 1;
      const segment = new SegmentReader(await this.disk.open(path, "read"), { isLast, crc });
      try {
        await segment.open();
        while (!segment.isAtEnd) {
          this.#take(segment);
          if (segment.isAtEnd) break;
          yield* this.#settled(this.hardState.commit);
          await segment.fill();
        }
        if (isLast) await segment.checkBeyond();
      } finally {
        await segment.close();
      }
      crc = segment.crc;
      if (isLast) this.#finish(segment, path);
    }
    yield* this.#settled(this.lastIndex);
    this.#isDone = true;
  }

  /** Reads to the end and drops the entries. */
  async drain(): Promise<void> {
    for await (const batch of this.batches()) batch.length = 0;
  }

  get isDone(): boolean {
    return this.#isDone;
  }

  #finish(segment: SegmentReader, path: string): void {
    if (this.metadata === undefined || segment.crc === undefined) {
      throw new WalCorrupt({
        path,
        offset: segment.offset,
        found: "the end of the log",
        wanted: "a metadata record before it",
      });
    }
    const { index, term } = this.from;
    const logTerm = this.#terms?.term(index) ?? term;
    if (logTerm !== term) {
      throw new WalCorrupt({
        path,
        offset: segment.offset,
        found: `term ${logTerm} for the entry at index ${index}`,
        wanted: `term ${term}, which the store has applied`,
      });
    }
    if (this.#newestIndex < index) {
      this.lastIndex = this.#newestIndex;
      this.lastTerm = this.#newestTerm;
    }
    this.#tail = {
      segments: this.#segments,
      offset: segment.offset,
      crc: segment.crc,
      torn: segment.torn,
    };
  }

  /** Consumes every record in the segment's window. */
  #take(segment: SegmentReader): void {
    for (let type = segment.next(); type !== 0; type = segment.next()) {
      if (type === RecordType.ENTRY) this.#takeEntry(segment);
      else if (type === RecordType.STATE) this.#takeState(segment);
      else if (type === RecordType.METADATA) this.#takeMetadata(segment);
      else if (type === RecordType.SNAPSHOT) this.#takeSnapshot(segment);
    }
  }

  #takeEntry(segment: SegmentReader): void {
    const { dataLo, dataHi } = segment.frame;
    const entry = readEntry(segment.window, dataLo, dataHi);
    if (entry === undefined) throw segment.fault("an undecodable entry", "a raftpb.Entry");
    const { index, term } = entry;
    if (index > this.#newestIndex + 1) {
      throw segment.fault(`entry ${index}`, `entry ${this.#newestIndex + 1} or one before it`);
    }
    const termBefore = this.#terms?.term(index - 1) ?? this.#termFrom(index);
    if (term < termBefore) {
      throw segment.fault(`term ${term} at index ${index}`, `term ${termBefore} or later`);
    }
    this.#newestIndex = index;
    this.#newestTerm = term;
    const heldAfter = this.lastIndex - this.#held.length;
    if (index <= heldAfter && heldAfter > this.from.index) {
      throw segment.fault(`entry ${index} again`, `entry ${heldAfter + 1}: this one is committed`);
    }
    this.#addTerm(index, term);
    if (index <= this.from.index) return this.#holdNothing();
    this.#held.length = index - heldAfter - 1;
    this.#held.push(entry);
    this.lastIndex = index;
    this.lastTerm = term;
  }

  /** A lower bound for the term at `index` when the previous entry was not read. */
  #termFrom(index: number): number {
    return index === this.from.index + 1 ? this.from.term : 0;
  }

  /** Records an entry's term. `#terms` starts at the previous index if that one's term is known. */
  #addTerm(index: number, term: number): void {
    if (this.#terms !== undefined && index > this.#terms.baseIndex) {
      this.#terms.append(index, term);
    } else if (index === 1 || index === this.from.index + 1) {
      this.#terms = index === 1 ? new TermRuns(0, 0) : new TermRuns(index - 1, this.from.term);
      this.#terms.append(index, term);
    } else {
      this.#terms = new TermRuns(index, term);
    }
  }

  #holdNothing(): void {
    this.#held.length = 0;
    this.lastIndex = this.from.index;
    this.lastTerm = this.from.term;
  }

  #takeState(segment: SegmentReader): void {
    const { dataLo, dataHi } = segment.frame;
    const state = readHardState(segment.window, dataLo, dataHi);
    if (state === undefined) throw segment.fault("an undecodable hard state", "a raftpb.HardState");
    if (state.term < this.hardState.term) {
      throw segment.fault(`a state of term ${state.term}`, `term ${this.hardState.term} or later`);
    }
    this.hardState = state;
  }

  #takeMetadata(segment: SegmentReader): void {
    const metadata = metadataAt(segment);
    const known = this.metadata ?? metadata;
    if (known.nodeId !== metadata.nodeId || known.clusterId !== metadata.clusterId) {
      throw segment.fault(describe(metadata), describe(known));
    }
    this.metadata = metadata;
  }

  #takeSnapshot(segment: SegmentReader): void {
    const { dataLo, dataHi } = segment.frame;
    const snapshot = readSnapshot(segment.window, dataLo, dataHi);
    if (snapshot === undefined)
      throw segment.fault("an undecodable snapshot record", "index and term");
    this.snapshots.push(snapshot);
    if (this.snapshots.length > SNAPSHOTS_MAX) this.snapshots.shift();
    const { index, term } = snapshot;
    const logTerm = this.#terms?.term(index) ?? term;
    if (index <= this.#newestIndex && logTerm === term) return;
    // The snapshot came from a leader and replaced a log that was too short or conflicting.
    if (index > this.from.index) {
      const wanted = `entry ${this.lastIndex + 1}, the first that the store has not applied`;
      throw segment.fault(`a snapshot at index ${index}`, wanted);
    }
    const heldAfter = this.lastIndex - this.#held.length;
    if (heldAfter > this.from.index) {
      const wanted = `term ${logTerm}: entries after it are committed`;
      throw segment.fault(`a snapshot at index ${index} of term ${term}`, wanted);
    }
    this.#newestIndex = index;
    this.#newestTerm = term;
    this.#terms = new TermRuns(index, term);
    this.#holdNothing();
  }

  /** Yields the buffered entries up to `index` in batches, and removes them from `#held`. */
  *#settled(index: number): Generator<Entry[], void, void> {
    const count = Math.min(this.#held.length, index - (this.lastIndex - this.#held.length));
    if (count <= 0) return;
    let lo = 0;
    const held = this.#held;
    this.#held = held.slice(count);
    while (lo < count) {
      let bytes = 0;
      let hi = lo;
      while (hi < count && hi - lo < BATCH_ENTRIES_MAX && bytes < BATCH_BYTES_MAX) {
        bytes += (held[hi] as Entry).data.length;
        hi += 1;
      }
      yield held.slice(lo, hi);
      lo = hi;
    }
  }
}

const SNAPSHOTS_MAX = 64;

/**
 * Returns a reader for the entries after `from`. Changes nothing on disk. If `termsFrom` is lower
 * than `from.index`, reading starts there where possible, to learn those entries' terms.
 */
export async function readWal(
  disk: Disk,
  directory: string,
  from: LogPoint,
  termsFrom?: number,
): Promise<WalReader> {
  const segments = await listSegments(disk, directory);
  if (segmentHolding(segments, from.index + 1) < 0) {
    const first = segments[0];
    throw new WalCorrupt({
      path: first?.path ?? directory,
      offset: 0,
      found: first === undefined ? "no segment" : `a log that begins at index ${first.firstIndex}`,
      wanted: `one that holds index ${from.index + 1}, the first that the store has not applied`,
    });
  }
  return new WalReader({ disk, directory }, segments, from, termsFrom);
}

/** Reads the whole WAL and returns its last 64 snapshot records, oldest first. */
export async function readSnapshots(disk: Disk, directory: string): Promise<WalSnapshot[]> {
  return (await scan(disk, directory)).snapshots;
}

/** Reads the whole WAL and returns the earliest position from which it has every entry. */
export async function readFirstPoint(disk: Disk, directory: string): Promise<LogPoint> {
  const { terms, lastIndex, lastTerm } = await scan(disk, directory);
  const index = terms.baseIndex;
  if (index >= lastIndex) return { index: lastIndex, term: lastTerm };
  return { index, term: terms.term(index) ?? 0 };
}

/** The member that wrote the WAL, from the head of its first segment. Throws WalCorrupt. */
export async function readOwner(disk: Disk, directory: string): Promise<WalMetadata | undefined> {
  const [first, next] = await listSegments(disk, directory);
  if (first === undefined) return undefined;
  const file = await disk.open(first.path, "read");
  const segment = new SegmentReader(file, { isLast: next === undefined, crc: undefined });
  try {
    await segment.open();
    while (!segment.isAtEnd) {
      for (let type = segment.next(); type !== 0; type = segment.next())
        if (type === RecordType.METADATA) return metadataAt(segment);
      if (!segment.isAtEnd) await segment.fill();
    }
    return undefined;
  } finally {
    await segment.close();
  }
}

async function scan(disk: Disk, directory: string): Promise<WalReader> {
  const segments = await listSegments(disk, directory);
  const end = { index: Number.MAX_SAFE_INTEGER - 1, term: 0 };
  const reader = new WalReader({ disk, directory }, segments, end, 0);
  await reader.drain();
  return reader;
}

function metadataAt(segment: SegmentReader): WalMetadata {
  const { dataLo, dataHi } = segment.frame;
  const metadata = readMetadata(segment.window, dataLo, dataHi);
  if (metadata === undefined) throw segment.fault("undecodable metadata", "member and cluster");
  return metadata;
}

function describe(metadata: WalMetadata): string {
  return `member ${metadata.nodeId.toString(16)} of cluster ${metadata.clusterId.toString(16)}`;
}
