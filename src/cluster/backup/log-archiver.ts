/**
 * Copies applied log entries to the backup directory, as a series of WAL files.
 *
 * The archiver pulls from the log, which retains recent entries anyway. Nothing is queued, so a
 * slow, full or missing location costs the member nothing. If the log releases entries before they
 * are archived, the archive has a gap that only a new snapshot closes.
 *
 * A file is written under a temporary name that restores ignore, and is renamed once it has been
 * synced and read back.
 */
import type { AppliedPoint } from "#backend";
import type { Clock, Disk, Logger, OpenFile } from "#io";
import { type LogPoint, ArchiveReader, ArchiveWriter } from "#wal";
import type { Entry } from "#wire";
import { type Chain, endOf, reachOf } from "./chain.ts";
import { COLLECT_BYTES, ARCHIVED_SEGMENT_BYTES_MAX, SEGMENTS_MAX } from "./limits.ts";
import { nameSegmentFile, PART_SUFFIX, type SegmentFileName } from "./names.ts";
import type { Pace } from "./pace.ts";
import { encodeNote } from "./segment-note.ts";
import type { BackupMetrics, BackupSource } from "./types.ts";

export interface LogArchiverOptions {
  readonly source: BackupSource;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly pace: Pick<Pace, "spend">;
  readonly directory: string;
  readonly periodMs: number;
  readonly metrics: BackupMetrics;
  /** Called when entries were released before they were archived, so a snapshot is needed. */
  readonly onGap: () => void;
}

/** The last archived entry, and the revision after it. */
interface Archived extends LogPoint {
  readonly revision: number;
}

interface OpenSegment {
  readonly file: OpenFile;
  readonly writer: ArchiveWriter;
  readonly first: number;
  readonly startedMs: number;
  offset: number;
  /** The time and revision at which `writer.last` was the last applied entry. */
  timeMs: number;
  revision: number;
}

export class LogArchiver {
  readonly #options: LogArchiverOptions;
  readonly #partPath: string;
  /** The number of completed WAL files in the directory. */
  #count = 0;
  #archived: Archived | undefined;
  #open: OpenSegment | undefined;

  constructor(options: LogArchiverOptions) {
    this.#options = options;
    this.#partPath = `${options.directory}/log${PART_SUFFIX}`;
  }

  /**
   * Continues where the existing files end. Reports a gap if the log no longer has the entries
   * after them: the member was down for long, or was killed before the snapshot that would have
   * closed an earlier gap. Rejects on disk errors.
   */
  async resume(chain: Chain): Promise<void> {
    this.#count = chain.segments.length;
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
    if (reach !== undefined && endOf(reach) < source.position.applied.index) await this.#gap();
  }

  /** Updates the count of archived WAL files after expired ones were removed. */
  set segmentCount(count: number) {
    this.#count = count;
  }

  /**
   * Archives newly applied entries, and completes the open file if it is due. On failure the open
   * file is discarded, and the next call reads its entries again.
   */
  async collect(): Promise<void> {
    try {
      await this.#collect();
      if (this.#isDue) await this.#seal();
    } catch (error) {
      await this.#drop();
      throw error;
    }
  }

  /** Completes the open file, even if it is not due. */
  async finish(): Promise<void> {
    if (this.#open !== undefined) await this.#seal();
  }

  /** Discards the WAL file that is still being written. */
  async close(): Promise<void> {
    await this.#drop();
  }

  async #collect(): Promise<void> {
    const { source, clock } = this.#options;
    const { applied, revision } = source.position;
    const timeMs = clock.wallMs();
    if (this.#archived === undefined) return this.#restartAtApplied();
    let last: LogPoint = this.#open?.writer.last ?? this.#archived;
    // A member restored from a disk copy may be behind the archive; then this loop does not run.
    while (last.index < applied.index) {
      const entries = await source.appliedLog.read(
        last.index + 1,
        applied.index + 1,
        COLLECT_BYTES,
        last.term,
      );
      if (entries === "released") return this.#gap();
      last = await this.#add(entries, last);
    }
    if (this.#open === undefined || last.index !== applied.index) return;
    this.#open.timeMs = timeMs;
    this.#open.revision = revision;
  }

  /** Archives from the current applied index on. The next snapshot covers earlier entries. */
  #restartAtApplied(): void {
    const { position } = this.#options.source;
    const { applied, revision } = position;
    if (applied.index === 0) return;
    this.#setArchived({ ...applied, revision }, this.#options.clock.wallMs());
  }

  async #gap(): Promise<void> {
    const { logger, metrics, onGap } = this.#options;
    const after = this.#archived?.index;
    await this.#drop();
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

  async #add(entries: readonly Entry[], after: LogPoint): Promise<LogPoint> {
    this.#open ??= await this.#begin(after);
    const { writer, file } = this.#open;
    writer.add(entries);
    const bytes = writer.take();
    const offset = this.#open.offset;
    this.#open.offset += bytes.length;
    await file.write(bytes, offset);
    await this.#options.pace.spend(bytes.length);
    return writer.last;
  }

  async #begin({ index, term }: LogPoint): Promise<OpenSegment> {
    const { disk, clock, source } = this.#options;
    if (this.#count >= SEGMENTS_MAX) {
      throw new Error(
        `reached the limit of ${this.#count} archived WAL files without a newer snapshot`,
      );
    }
    if (await disk.exists(this.#partPath)) await disk.remove(this.#partPath);
    const revision = this.#archived?.revision ?? 0;
    const { incarnation = "" } = source;
    const writer = new ArchiveWriter({
      nodeId: source.id,
      clusterId: source.clusterId,
      after: { index, term },
      note: encodeNote({ incarnation, revision }),
    });
    const file = await disk.open(this.#partPath, "create");
    const timeMs = clock.wallMs();
    const startedMs = clock.monotonicMs();
    return { file, writer, first: index + 1, startedMs, offset: 0, timeMs, revision };
  }

  get #isDue(): boolean {
    const open = this.#open;
    if (open === undefined) return false;
    const { clock, periodMs } = this.#options;
    return (
      open.offset >= ARCHIVED_SEGMENT_BYTES_MAX || clock.monotonicMs() - open.startedMs >= periodMs
    );
  }

  async #seal(): Promise<void> {
    const { disk, directory, metrics } = this.#options;
    const open = this.#open as OpenSegment;
    const { writer, file, first, timeMs, revision } = open;
    writer.end();
    const bytes = writer.take();
    await file.write(bytes, open.offset);
    await file.sync();
    await checkSegment(file, writer.last);
    this.#open = undefined;
    await file.close();
    const { index, term } = writer.last;
    const { name } = nameSegmentFile({ timeMs, revision, first, last: index });
    await disk.rename(this.#partPath, `${directory}/${name}`);
    await disk.syncDirectory(directory);
    this.#count += 1;
    metrics.segments += 1;
    metrics.bytesWritten += open.offset + bytes.length;
    this.#setArchived({ index, term, revision }, timeMs);
  }

  async #drop(): Promise<void> {
    const open = this.#open;
    this.#open = undefined;
    await open?.file.close().catch(() => undefined);
    await this.#options.disk.remove(this.#partPath).catch(() => undefined);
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

/** Verifies an archived WAL file by reading it back. Throws WalCorrupt. */
async function checkSegment(file: OpenFile, last: AppliedPoint): Promise<void> {
  const reader = await ArchiveReader.open(file);
  let { index } = reader.head.after;
  for await (const entries of reader.batches()) index = entries.at(-1)?.index ?? index;
  if (index !== last.index)
    throw new Error(`${file.path} ends at entry ${index}, not ${last.index}`);
}
