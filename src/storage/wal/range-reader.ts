/**
 * Reads entries from any position of a WAL that is being written, for followers that need entries
 * no longer held in memory.
 *
 * Index and term identify an entry. The caller supplies the term of each index, so entries that a
 * later leader replaced can be skipped without looking ahead.
 *
 * CRCs are chained, so a read must start where the running CRC is known: at the start of a segment,
 * or at a mark saved by an earlier read. A mark at which the last index was n works for any entry
 * above n, since the current versions of those all come after it. A read that continues the
 * previous one therefore rescans nothing.
 *
 * Errors: WalCorrupt for corrupt or missing entries. Disk errors propagate, including ENOENT if the
 *   segment was purged meanwhile.
 */
import type { Disk } from "#io";
import { type Entry, sizeEntry } from "#wire";
import { WalCorrupt } from "./errors.ts";
import { readEntry, readSnapshot, RecordType } from "./record.ts";
import type { Segment } from "./segment.ts";
import { SegmentReader } from "./segment-reader.ts";

/** The part of Wal that a reader needs. */
export interface GrowingLog {
  readonly segments: readonly Segment[];
  readonly durableOffset: number;
}

/** A position between two records, from which a read can start. */
interface Mark {
  readonly sequence: number;
  readonly offset: number;
  /** The running CRC here. Undefined at the start of a segment, whose first record holds it. */
  readonly crc: number | undefined;
  /** The log's last index at this position. */
  readonly newestIndex: number;
}

/** The state of one `read` call. */
interface Search {
  readonly hi: number;
  readonly bytesMax: number;
  readonly termOf: (index: number) => number | undefined;
  readonly found: Entry[];
  next: number;
  bytes: number;
  newestIndex: number;
  isDone: boolean;
}

/** Bytes scanned without yielding to the event loop: about 5 ms with the smallest entries. */
const WINDOW_BYTES = 256 * 1024;
/** Minimum distance between saved read positions (marks): about 64 per segment. */
const MARK_DISTANCE_BYTES = 1024 * 1024;
/** Limit on saved read positions. Above it, the one earliest in the WAL is dropped. */
const MARKS_MAX = 1024;
/** How many end positions of recent reads are kept: one per lagging follower, with a margin. */
const ENDS_MAX = 16;

export class RangeReader {
  readonly #disk: Disk;
  readonly #log: GrowingLog;
  /** Saved positions from which a read can start, sorted by their place in the WAL. */
  #marks: Mark[] = [];
  /** Where recent reads ended, and so where the next ones are likely to start. */
  #ends: Mark[] = [];

  constructor(disk: Disk, log: GrowingLog) {
    this.#disk = disk;
    this.#log = log;
  }

  /**
   * Returns entries from [lo, hi), stopping once they total `bytesMax`. They must be durable and
   * committed; `termOf` gives their terms. Entry data are views into the read buffer.
   */
  async read(
    lo: number,
    hi: number,
    bytesMax: number,
    termOf: (index: number) => number | undefined,
  ): Promise<Entry[]> {
    const { segments, durableOffset } = this.#log;
    let mark = this.#startFor(lo, segments);
    const search: Search = {
      hi,
      bytesMax,
      termOf,
      found: [],
      next: lo,
      bytes: 0,
      newestIndex: mark.newestIndex,
      isDone: lo >= hi,
    };
    const oldest = (segments[0] as Segment).sequence;
    for (let at = mark.sequence - oldest; at < segments.length && !search.isDone; at += 1) {
      const { path } = segments[at] as Segment;
      const isLast = at === segments.length - 1;
      const crc = await this.#readSegment(path, mark, isLast ? durableOffset : undefined, search);
      mark = { sequence: mark.sequence + 1, offset: 0, crc, newestIndex: search.newestIndex };
    }
    if (search.found.length > 0 || lo >= hi) return search.found;
    throw new WalCorrupt({
      path: (segments.at(-1) as Segment).path,
      offset: durableOffset,
      found: "the end of the log",
      wanted: `entry ${lo} of term ${termOf(lo)}, which was acknowledged`,
    });
  }

  /** The latest saved position from which a read finds the entries from index `lo` on. */
  #startFor(lo: number, segments: readonly Segment[]): Mark {
    const oldest = segments[0] as Segment;
    const segment = segments.findLast(({ firstIndex }) => firstIndex <= lo);
    if (segment === undefined) {
      throw new WalCorrupt({
        path: oldest.path,
        offset: 0,
        found: `a log that begins at index ${oldest.firstIndex}`,
        wanted: `one that holds index ${lo}`,
      });
    }
    const isThere = (mark: Mark): boolean => mark.sequence >= oldest.sequence;
    this.#marks = this.#marks.filter(isThere);
    this.#ends = this.#ends.filter(isThere);
    const { sequence, firstIndex } = segment;
    let best: Mark = {
      sequence,
      offset: 0,
      crc: undefined,
      newestIndex: Math.max(firstIndex - 1, 0),
    };
    for (const mark of [...this.#marks, ...this.#ends]) {
      if (mark.newestIndex < lo && isAfter(mark, best)) best = mark;
    }
    return best;
  }

  /** Reads the wanted entries of one segment, and returns the running CRC where it stopped. */
  async #readSegment(
    path: string,
    from: Mark,
    limit: number | undefined,
    search: Search,
  ): Promise<number | undefined> {
    const { offset, crc } = from;
    const options = { isLast: false, offset, crc, windowBytes: WINDOW_BYTES };
    const file = await this.#disk.open(path, "read");
    const segment = new SegmentReader(file, limit === undefined ? options : { ...options, limit });
    try {
      await segment.open();
      while (!segment.isAtEnd) {
        take(segment, search);
        const { offset, crc: crcHere } = segment;
        const here = { ...from, offset, crc: crcHere, newestIndex: search.newestIndex };
        if (search.isDone) this.#noteEnd(here);
        else this.#note(here);
        if (search.isDone || segment.isAtEnd) break;
        await segment.fill();
      }
    } finally {
      await segment.close();
    }
    return segment.crc;
  }

  #note(mark: Mark): void {
    const at = this.#marks.findLastIndex((other) => !isAfter(other, mark));
    const before = this.#marks[at];
    const isNear =
      before?.sequence === mark.sequence && mark.offset - before.offset < MARK_DISTANCE_BYTES;
    if (isNear) return;
    this.#marks.splice(at + 1, 0, mark);
    if (this.#marks.length > MARKS_MAX) this.#marks.shift();
  }

  #noteEnd(mark: Mark): void {
    this.#ends.push(mark);
    if (this.#ends.length > ENDS_MAX) this.#ends.shift();
  }
}

function isAfter(mark: Mark, other: Mark): boolean {
  if (mark.sequence !== other.sequence) return mark.sequence > other.sequence;
  return mark.offset > other.offset;
}

/** Consumes the records in the segment's window until the search is done. */
function take(segment: SegmentReader, search: Search): void {
  while (!search.isDone) {
    const type = segment.next();
    if (type === 0) return;
    if (type === RecordType.ENTRY) takeEntry(segment, search);
    else if (type === RecordType.SNAPSHOT) takeSnapshot(segment, search);
  }
}

function takeEntry(segment: SegmentReader, search: Search): void {
  const entry = readEntry(segment.window, segment.frame.dataLo, segment.frame.dataHi);
  if (entry === undefined) throw segment.fault("an undecodable entry", "a raftpb.Entry");
  const { index, term } = entry;
  if (index > search.newestIndex + 1) {
    throw segment.fault(`entry ${index}`, `entry ${search.newestIndex + 1} or one before it`);
  }
  search.newestIndex = index;
  const first = search.found[0];
  if (first !== undefined && index >= first.index && index < search.next) {
    throw segment.fault(`entry ${index} again`, `entry ${search.next}: this one is committed`);
  }
  if (index !== search.next || term !== search.termOf(index)) return;
  search.found.push(entry);
  search.bytes += sizeEntry(entry);
  search.next += 1;
  search.isDone = search.next === search.hi || search.bytes >= search.bytesMax;
}

/**
 * Handles a snapshot record. If it lies beyond the last index, the snapshot came from the leader
 * and replaced the log.
 */
function takeSnapshot(segment: SegmentReader, search: Search): void {
  const snapshot = readSnapshot(segment.window, segment.frame.dataLo, segment.frame.dataHi);
  if (snapshot === undefined)
    throw segment.fault("an undecodable snapshot record", "index and term");
  if (snapshot.index > search.newestIndex) search.newestIndex = snapshot.index;
}
