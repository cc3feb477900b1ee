/**
 * Copies applied Raft log entries to the backup directory, as a series of WAL files.
 *
 * The archiver pulls from the log, which retains recent entries anyway. Nothing is queued, so a
 * slow, full or missing location costs the member nothing. If the log releases entries before they
 * are archived, the archive has a gap that only a new snapshot closes.
 *
 * The current file is buffered in memory, since its name depends on its last entry. Entries beyond
 * ARCHIVE_BUFFER_BYTES are streamed from the log when the file is written. After an outage, the
 * backlog is split into one file per log period (log-marks.ts).
 */
import { assert } from "#base";
import { type Clock, type Logger, type Timers, yieldToLoop } from "#io";
import { type LogPoint, ArchiveWriter } from "#wal";
import type { Entry } from "#wire";
import { type Chain, endOf, reachOf } from "../location/chain.ts";
import { BackupStopped } from "../errors.ts";
import { ARCHIVE_BUFFER_BYTES, COLLECT_BYTES, collectMsFor, SEGMENTS_MAX } from "../limits.ts";
import { writeLineageFile } from "../location/lineage-files.ts";
import { type BackupLocation, pathIn } from "../location/location.ts";
import { nameSegmentFile, type SegmentFileName } from "../format/names.ts";
import type { OwnDirectory } from "../timelines/own-directory.ts";
import { encodeNote, fingerprintOf } from "../format/segment-note.ts";
import type { Mark, LogMarks } from "./log-marks.ts";
import type { BackupMetrics, BackupSource } from "../types.ts";

/**
 * `collect` returns after working on a backlog for about this long, and continues in the next call.
 * Otherwise a large backlog would be reported as a stall.
 */
const BACKLOG_MS = 5_000;
/**
 * When archiving a backlog, one file may cover a time span this many times as long as an upload
 * takes. This lets archiving catch up with new entries.
 */
const CATCH_UP_FACTOR = 4;

export interface LogArchiverOptions {
  readonly source: BackupSource;
  readonly location: BackupLocation;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  /** Whether shutdown has stopped waiting for the file that is being written. */
  readonly isAbandoned: () => boolean;
  readonly own: OwnDirectory;
  readonly directory: string;
  readonly logMarks: LogMarks;
  readonly periodMs: number;
  readonly budgetBytes?: number | undefined;
  readonly metrics: BackupMetrics;
  readonly onStored: (path: string, bytes: number) => void;
  /** Called when entries were released before they were archived, so a snapshot is needed. */
  readonly onGap: () => void;
}

/** The last archived entry, and the revision after it. */
interface Archived extends LogPoint {
  readonly revision: number;
}

interface OpenSegment {
  readonly writer: ArchiveWriter;
  readonly first: number;
  /** The encoded entries up to `writer.last`. */
  readonly chunks: Buffer[];
  bufferedBytes: number;
  /** Where the file ends: the entry that was the last applied one at `timeMs`. */
  end: Mark;
}

/** The log released entries before they were archived. */
class EntriesReleased extends Error {}

export class LogArchiver {
  /** Bytes of entries archived since the last snapshot, before compression. */
  bytesSinceSnapshot = 0;
  readonly #options: LogArchiverOptions;
  readonly #bufferBytesMax: number;
  /** The number of completed WAL files after the newest snapshot. */
  #count = 0;
  /** Every entry that was applied before this monotonic time is archived. */
  #completeMs = Number.NEGATIVE_INFINITY;
  /** How long the last file took to write. */
  #writeMs = 0;
  /**
   * The shorter duration of the last two writes, so that one slow write does not skew the estimate.
   */
  #usualWriteMs = 0;
  #archived: Archived | undefined;
  #open: OpenSegment | undefined;

  constructor(options: LogArchiverOptions) {
    this.#options = options;
    this.#bufferBytesMax = Math.min(
      options.budgetBytes ?? ARCHIVE_BUFFER_BYTES,
      ARCHIVE_BUFFER_BYTES,
    );
  }

  /**
   * Continues where the existing files end. Reports a gap if the log no longer has the entries
   * after them: the member was down for long, or was killed before the snapshot that would have
   * closed an earlier gap.
   */
  resume(chain: Chain): void {
    const snapshotIndex = chain.snapshots.at(-1)?.index ?? 0;
    this.#count = chain.segments.filter(({ last }) => last > snapshotIndex).length;
    const { source } = this.#options;
    const reach = reachOf(chain);
    for (const file of [lastSegment(chain), reach]) {
      // Skip a WAL file after a gap in the archive: the gap must be filled or reported first.
      if (file === undefined || (reach !== undefined && endOf(file) > endOf(reach))) continue;
      const index = endOf(file);
      const term = source.appliedLog.term(index);
      if (term === undefined) continue;
      this.#setArchived({ index, term, revision: file.revision }, file.timeMs);
      return;
    }
    if (reach !== undefined && endOf(reach) < source.position.applied.index) this.#gap();
  }

  snapshotTaken(): void {
    this.bytesSinceSnapshot = 0;
    this.#count = 0;
  }

  /**
   * Archives newly applied entries, and completes the open file if it is due. On failure the open
   * file is discarded, and the next call reads its entries again.
   */
  async collect(): Promise<void> {
    try {
      if (!(await this.#archiveBacklog())) return;
      await this.#collect();
      if (this.#isDue) await this.finish();
    } catch (error) {
      this.#open = undefined;
      if (!(error instanceof EntriesReleased)) throw error;
      this.#gap();
    }
  }

  /** Completes the open file, even if it is not due. */
  async finish(): Promise<void> {
    const open = this.#open;
    if (open === undefined) return;
    this.#open = undefined;
    const { location, own, directory, isAbandoned, metrics, clock } = this.#options;
    const startMs = clock.monotonicMs();
    const { timeMs, atMs, lineage, ...last } = open.end;
    const { revision, index } = last;
    assert(open.first - 1 === this.#archived?.index, "a WAL file must continue the archive");
    assert(index >= open.first, "the archive must only advance");
    const { encoding } = location;
    const fingerprint = await this.#fingerprintAt(last);
    const range = { first: open.first, last: index };
    const file = nameSegmentFile({ timeMs, revision, ...range, fingerprint }, encoding);
    const path = pathIn(directory, file.name);
    await own.claim(directory, path, index);
    const chunks = location.encode(this.#chunksOf(open));
    let bytes = 0;
    async function* counted(): AsyncGenerator<Uint8Array> {
      for await (const chunk of chunks) {
        bytes += chunk.length;
        yield chunk;
        if (isAbandoned()) throw new BackupStopped();
      }
      await writeLineageFile(location.store, directory, file, lineage, bytes);
    }
    await location.store.write(path, counted());
    this.#options.onStored(path, bytes);
    const writeMs = clock.monotonicMs() - startMs;
    this.#usualWriteMs = Math.min(this.#writeMs, writeMs);
    this.#writeMs = writeMs;
    this.#completeMs = atMs;
    this.#count += 1;
    this.bytesSinceSnapshot += open.bufferedBytes;
    metrics.segments += 1;
    metrics.bytesWritten += bytes;
    this.#setArchived(last, timeMs);
  }

  /**
   * Archives overdue entries, in files dated by when the entries were applied. Returns false if it
   * ran out of time before the backlog was cleared.
   */
  async #archiveBacklog(): Promise<boolean> {
    const { clock, logMarks } = this.#options;
    const startMs = clock.monotonicMs();
    while (this.#archived !== undefined) {
      const { index } = this.#open?.end ?? this.#archived;
      const end = logMarks.overdueAfter(index, startMs, CATCH_UP_FACTOR * this.#usualWriteMs);
      if (end === undefined) break;
      if (clock.monotonicMs() - startMs > BACKLOG_MS) return false;
      // If a file is already open, complete it at its original end instead of at `end`.
      this.#open ??= this.#begin(this.#archived, end);
      await this.#fill(this.#open);
      await this.finish();
    }
    return true;
  }

  async #collect(): Promise<void> {
    const { source, clock } = this.#options;
    const { applied, revision } = source.position;
    if (this.#archived === undefined) return this.#restartAtApplied();
    // A member restored from a disk copy may be behind the archive.
    if (applied.index <= this.#archived.index) {
      this.#completeMs = clock.monotonicMs();
      return;
    }
    const lineage = source.lineageRecorder.current;
    const end = {
      ...applied,
      revision,
      lineage,
      timeMs: clock.wallMs(),
      atMs: clock.monotonicMs(),
    };
    this.#open ??= this.#begin(this.#archived, end);
    this.#open.end = end;
    await this.#fill(this.#open);
  }

  async #fill(open: OpenSegment): Promise<void> {
    while (open.writer.last.index < open.end.index && open.bufferedBytes < this.#bufferBytesMax) {
      const chunk = await this.#encodeNext(open);
      open.chunks.push(chunk);
      open.bufferedBytes += chunk.length;
    }
  }

  async #fingerprintAt({ index }: LogPoint): Promise<string> {
    const entries = await this.#options.source.appliedLog.read(index, index + 1, 1);
    if (entries === "released") throw new EntriesReleased();
    return fingerprintOf(entries[0] as Entry);
  }

  async *#chunksOf(open: OpenSegment): AsyncGenerator<Uint8Array> {
    const { writer, chunks, end } = open;
    for (let chunk = chunks.shift(); chunk !== undefined; chunk = chunks.shift()) yield chunk;
    while (writer.last.index < end.index) yield await this.#encodeNext(open);
    assert(writer.last.index === end.index, "a WAL file must end where its name says");
    writer.end();
    yield writer.take();
  }

  /** Reads and encodes the next entries of the open file. Throws EntriesReleased. */
  async #encodeNext({ writer, end }: OpenSegment): Promise<Buffer> {
    const { source, timers } = this.#options;
    // Yield first: entries in memory are read without I/O, so a long run of them would block the
    // event loop.
    await yieldToLoop(timers);
    const { index } = writer.last;
    const entries = await source.appliedLog.read(index + 1, end.index + 1, COLLECT_BYTES);
    if (entries === "released") throw new EntriesReleased();
    const isNext = entries.length > 0 && entries.every((one, at) => one.index === index + 1 + at);
    assert(isNext, "archived entries must be contiguous", index);
    writer.add(entries);
    return writer.take();
  }

  /** Archives from the current applied index on. The next snapshot covers earlier entries. */
  #restartAtApplied(): void {
    const { position } = this.#options.source;
    const { applied, revision } = position;
    if (applied.index === 0) return;
    this.#completeMs = this.#options.clock.monotonicMs();
    this.#setArchived({ ...applied, revision }, this.#options.clock.wallMs());
  }

  #gap(): void {
    const { logger, metrics, onGap } = this.#options;
    const after = this.#archived?.index;
    this.#restartAtApplied();
    metrics.gaps += 1;
    logger.warn(
      "WAL entries were released before they were archived; a new snapshot will close the gap",
      {
        "archived-index": after,
        "archive-goes-on-after": this.#archived?.index,
      },
    );
    onGap();
  }

  #begin({ index, term, revision }: Archived, end: Mark): OpenSegment {
    const { source } = this.#options;
    if (this.#count >= SEGMENTS_MAX) {
      throw new Error(
        `reached the limit of ${this.#count} archived WAL files without a newer snapshot`,
      );
    }
    const { incarnation = "" } = source;
    const writer = new ArchiveWriter({
      nodeId: source.id,
      clusterId: source.clusterId,
      after: { index, term },
      note: encodeNote({ incarnation, revision }),
    });
    return { writer, first: index + 1, chunks: [], bufferedBytes: 0, end };
  }

  /**
   * Whether the open file must be completed now: either its buffer is full, or waiting for the next
   * poll would leave its oldest entry unarchived for longer than the log period.
   */
  get #isDue(): boolean {
    const open = this.#open;
    if (open === undefined) return false;
    const { clock, periodMs } = this.#options;
    const storedMs = clock.monotonicMs() + collectMsFor(periodMs) + this.#writeMs;
    return open.bufferedBytes >= this.#bufferBytesMax || storedMs - this.#completeMs >= periodMs;
  }

  #setArchived(archived: Archived, timeMs: number): void {
    this.#archived = archived;
    this.#options.metrics.archivedIndex = archived.index;
    this.#options.metrics.archivedTimeMs = timeMs;
  }
}

function lastSegment({ segments }: Chain): SegmentFileName | undefined {
  let last: SegmentFileName | undefined;
  for (const segment of segments) if (segment.last > (last?.last ?? 0)) last = segment;
  return last;
}
