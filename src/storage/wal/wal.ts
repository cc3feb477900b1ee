/**
 * The WAL writer. An append is durable when its promise resolves.
 *
 * Appends made during a write are encoded into the next batch (group commit), so there is one
 * durable write in flight and one promise per batch, however many callers there are. A change of
 * the commit index alone need not be durable and waits for the next batch.
 *
 * Segments are created at full size, and zeros are written a few MB ahead of the tail in the
 * background. A durable write to allocated blocks changes no file system metadata, which can halve
 * its latency (docs/internals/storage.md). The next segment is created in advance.
 *
 * Invariant: at most one batch is being written, and batches reach the disk in call order.
 * Errors: the first failed write is final. That batch and every later call reject with WalFailed.
 *   Nothing is retried, because the state after a failed sync is unknown.
 */
import { assert, Counter, errorText } from "#base";
import { type Clock, type Disk, type OpenFile, SyncTimer } from "#io";
import type { Entry, HardState } from "#wire";
import { RecordBuffer } from "./encoder.ts";
import { WalFailed } from "./errors.ts";
import { pageEnd, pageStart, PageWriter } from "./page-writer.ts";
import {
  marshalHardState,
  marshalMetadata,
  marshalSnapshot,
  RecordType,
  type WalMetadata,
  type WalSnapshot,
} from "./record.ts";
import { joinPath, type Segment, SEGMENT_BYTES, segmentName } from "./segment.ts";
import { Preallocator } from "./preallocator.ts";

export interface WalOptions {
  readonly clock: Clock;
  /** The size at which a segment is full and a new segment is started. */
  readonly segmentBytes?: number;
  /** How far ahead of the tail zeros are written; 0 turns it off. */
  readonly preallocateBytes?: number;
}

const RECENT_FSYNCS = 128;
/**
 * An fsync that takes longer than this is considered slow. The alert on fsync latency fires at 100
 * ms, and this is the nearest histogram bucket boundary below it.
 */
const SLOW_FSYNC_MS = 64;

/**
 * Histogram `etcd_disk_wal_fsync_duration_seconds` and counter `etcd_disk_wal_write_bytes_total`.
 */
export class WalMetrics {
  readonly syncs = new SyncTimer(SLOW_FSYNC_MS);
  readonly fsyncSeconds = this.syncs.diskSeconds;
  readonly writeBytes = new Counter();
  /** A moving average over about RECENT_FSYNCS syncs. Undefined before the first. */
  recentFsyncMs: number | undefined;

  observeFsync(ms: number): void {
    const recentMs = this.recentFsyncMs ?? ms;
    this.recentFsyncMs = recentMs + (ms - recentMs) / RECENT_FSYNCS;
  }
}

/** The initial state of a WAL that was just created or reopened. */
export interface WalPosition {
  readonly metadata: WalMetadata;
  readonly segments: readonly Segment[];
  readonly file: OpenFile;
  readonly offset: number;
  /** The file's content from the last page boundary to `offset`. The Wal copies it. */
  readonly lastPage: Uint8Array;
  readonly crc: number;
  readonly lastIndex: number;
  readonly hardState: HardState;
  readonly snapshotIndex: number;
}

interface Settled {
  readonly promise: Promise<void>;
  resolve(): void;
  reject(error: Error): void;
}

interface Batch {
  readonly records: RecordBuffer;
  readonly settled: Settled;
  /** Set if the batch starts a new segment; its records then begin with the segment header. */
  segment: Segment | undefined;
}

/** Limit on bytes queued behind the write in flight. Above it, appends reject without effect. */
const WAITING_BYTES_MAX = 512 * 1024 * 1024;
/** The next segment is preallocated when this many bytes remain in the active one. */
const PREALLOCATE_BEFORE_BYTES = 16_000_000;
const PREALLOCATE_BYTES = 4 * 1024 * 1024;
/**
 * A batch larger than this shows that the disk is busy. Preallocation (writing zeros ahead of the
 * last record) is skipped after such a batch (docs/internals/storage.md).
 */
const ZERO_AHEAD_BATCH_BYTES_MAX = 128 * 1024;

export class Wal {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #clock: Clock;
  readonly #segmentBytes: number;
  /** Set when the next batch must begin a new segment. */
  #isCutDue = false;
  readonly #preallocateBytes: number;
  readonly #metadata: Buffer;
  readonly #pages: PageWriter;
  readonly metrics = new WalMetrics();

  #segments: Segment[];
  #file: OpenFile;
  #preallocator: Preallocator;
  /** The preallocated next segment. Resolves to undefined if creating it failed. */
  #preallocated: Promise<OpenFile | undefined> | undefined;
  /** Offset of the next byte in the tail segment. */
  #offset: number;
  /** Running crc after everything encoded so far. */
  #crc: number;
  #lastIndex: number;
  #hardState: HardState;
  /** Whether `#hardState` has changed since it was last encoded into a batch. */
  #isStateWaiting = false;
  /**
   * Whether a caller is waiting for `#hardState`. If so, it is written even without other records.
   */
  #isStateDue = false;
  #snapshotIndex: number;
  #releasedIndex = 0;

  #batch: Batch = newBatch(new RecordBuffer());
  /** The buffer for the next batch. Two buffers alternate. */
  #idle = new RecordBuffer();
  /** Settles when nothing is left to write. */
  #writing: Promise<void> | undefined;
  #failure: WalFailed | undefined;
  #closing: Promise<void> | undefined;

  constructor(disk: Disk, directory: string, position: WalPosition, options: WalOptions) {
    this.#disk = disk;
    this.#directory = directory;
    this.#clock = options.clock;
    this.#segmentBytes = options.segmentBytes ?? SEGMENT_BYTES;
    this.#preallocateBytes = options.preallocateBytes ?? PREALLOCATE_BYTES;
    this.#metadata = marshalMetadata(position.metadata);
    this.#pages = new PageWriter(position.lastPage);
    this.#segments = [...position.segments];
    this.#file = position.file;
    this.#offset = position.offset;
    this.#crc = position.crc;
    this.#lastIndex = position.lastIndex;
    this.#hardState = position.hardState;
    this.#snapshotIndex = position.snapshotIndex;
    this.#preallocator = this.#newPreallocator(position.file, position.offset);
    this.#preallocator.advance(position.offset);
  }

  get lastIndex(): number {
    return this.#lastIndex;
  }

  get segments(): readonly Segment[] {
    return this.#segments;
  }

  /** Where the durable records end in the last of `segments`. */
  get durableOffset(): number {
    return this.#offset;
  }

  /** The reason why nothing can be appended any more. */
  get failure(): WalFailed | undefined {
    return this.#failure;
  }

  /**
   * Appends entries and an optional hard state, and resolves when they are durable. Their data
   * must not change until then. An index at or below `lastIndex` replaces the log from that index
   * on (WL-08).
   */
  append(entries: readonly Entry[], hardState?: HardState): Promise<void> {
    const refused = this.#refusal();
    if (refused !== undefined) return Promise.reject(refused);
    const { records } = this.#batch;
    for (let position = 0; position < entries.length; position += 1) {
      const entry = entries[position] as Entry;
      assert(entry.index <= this.#lastIndex + 1, "an appended entry must not leave a gap");
      this.#crc = records.addEntry(this.#crc, entry);
      this.#lastIndex = entry.index;
    }
    if (hardState !== undefined) {
      this.setCommit(hardState);
      this.#isStateDue = true;
    }
    return this.#flush();
  }

  /**
   * Sets a hard state in which only the commit index changed. It is written with the next batch,
   * because losing it is safe (RA-04, WL-11).
   */
  setCommit(hardState: HardState): void {
    assert(hardState.term >= this.#hardState.term, "the hard state's term must not decrease");
    this.#hardState = hardState;
    this.#isStateWaiting = true;
  }

  /**
   * Records that the store is durable up to `snapshot`. Call it only once that is true (WL-09).
   * Earlier entries may then be released.
   */
  async saveSnapshot(snapshot: WalSnapshot): Promise<void> {
    const refused = this.#refusal();
    if (refused !== undefined) throw refused;
    this.#add(RecordType.SNAPSHOT, marshalSnapshot(snapshot));
    if (snapshot.index > this.#lastIndex) this.#lastIndex = snapshot.index;
    await this.#flush();
    if (snapshot.index > this.#snapshotIndex) this.#snapshotIndex = snapshot.index;
  }

  /**
   * Restarts the log after a leader's snapshot, which must already be durable. Earlier entries are
   * discarded and the next index is `snapshot.index + 1`. Also writes a hard state (by default the
   * current one) that commits the snapshot; without it etcd treats the install as unfinished.
   */
  installSnapshot(snapshot: WalSnapshot, hardState = this.#hardState): Promise<void> {
    const refused = this.#refusal();
    if (refused !== undefined) return Promise.reject(refused);
    this.#add(RecordType.SNAPSHOT, marshalSnapshot(snapshot));
    this.#lastIndex = snapshot.index;
    if (snapshot.index > this.#snapshotIndex) this.#snapshotIndex = snapshot.index;
    const commit = Math.max(hardState.commit, snapshot.index);
    return this.append([], { ...hardState, commit });
  }

  /**
   * Starts a new segment even if the active one is not full, so that everything written so far can
   * be purged once released. Resolves to the new segment's first index.
   */
  async cut(): Promise<number> {
    const refused = this.#refusal();
    if (refused !== undefined) throw refused;
    this.#isCutDue = true;
    this.#isStateWaiting = true;
    this.#isStateDue = true;
    await this.#flush();
    // The first flush queued the new segment's header as another batch. Wait for that too.
    await this.#flush();
    return (this.#segments.at(-1) as Segment).firstIndex;
  }

  /**
   * Lets `purge` remove entries up to `index`: the store has them durably and no follower needs
   * them. `index` must not exceed that of the newest snapshot record.
   */
  release(index: number): void {
    assert(
      index <= this.#snapshotIndex,
      "only entries covered by a snapshot record may be released",
    );
    if (index > this.#releasedIndex) this.#releasedIndex = index;
  }

  /**
   * Removes the oldest released segments until `segmentsMax` files are left; 0 keeps all (WL-10).
   * The segment that holds the released index is kept. Returns the removed paths.
   */
  async purge(segmentsMax: number): Promise<string[]> {
    if (segmentsMax <= 0) return [];
    const keptIndex = this.#releasedIndex;
    const removed: string[] = [];
    while (this.#segments.length > segmentsMax) {
      const oldest = this.#segments[0] as Segment;
      const next = this.#segments[1] as Segment;
      if (next.firstIndex > keptIndex) break;
      this.#segments = this.#segments.slice(1);
      await this.#disk.remove(oldest.path);
      // Sync each removal. A power loss could otherwise undo only an earlier one, and leave a gap.
      await this.#disk.syncDirectory(this.#directory);
      removed.push(oldest.path);
    }
    return removed;
  }

  /** Settles when all that was appended is durable and every file is closed. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    if (this.#failure === undefined) {
      this.#isStateDue = this.#isStateWaiting;
      await this.#flush().catch(() => undefined);
    }
    this.#failure ??= new WalFailed("the write-ahead log is closed");
    await this.#writing;
    await this.#preallocator.stop();
    await this.#dropPreallocated();
    await this.#file.close();
  }

  #refusal(): Error | undefined {
    if (this.#failure !== undefined) return this.#failure;
    if (this.#closing !== undefined) return new WalFailed("the write-ahead log is closed");
    if (this.waitingBytes > WAITING_BYTES_MAX) {
      return new WalFailed("too many writes are waiting for the write-ahead log");
    }
    return undefined;
  }

  /** Bytes queued for the next write. */
  get waitingBytes(): number {
    return this.#batch.records.length;
  }

  #hasWork(): boolean {
    return this.#batch.records.length > 0 || this.#isStateDue;
  }

  #add(type: number, data: Uint8Array): void {
    this.#crc = this.#batch.records.addRecord(type, this.#crc, data);
  }

  #encodeState(): void {
    if (!this.#isStateWaiting) return;
    this.#isStateWaiting = false;
    this.#isStateDue = false;
    this.#add(RecordType.STATE, marshalHardState(this.#hardState));
  }

  /** Returns the promise of the batch being filled, and starts writing if idle. */
  #flush(): Promise<void> {
    if (!this.#hasWork()) return this.#writing ?? Promise.resolve();
    const { promise } = this.#batch.settled;
    this.#writing ??= this.#writeBatches();
    return promise;
  }

  /** Writes batch after batch until none is left. Never rejects. */
  async #writeBatches(): Promise<void> {
    while (this.#hasWork() && this.#failure === undefined) {
      const batch = this.#seal();
      try {
        const { segment, records } = batch;
        const { length, parts } = records;
        if (segment !== undefined) await this.#switchSegment(segment);
        const offset = segment === undefined ? this.#offset : 0;
        const overlap = this.#preallocator.claim(pageEnd(offset + length));
        if (overlap !== undefined) await overlap;
        const startMs = this.metrics.syncs.start(this.#clock);
        await this.#pages.write(this.#file, parts, offset);
        this.metrics.observeFsync(this.metrics.syncs.end(this.#clock, startMs));
        this.metrics.writeBytes.add(length);
        if (segment !== undefined) {
          await this.#name(segment);
          this.#segments = [...this.#segments, segment];
        }
        this.#offset = offset + length;
        // Fail this batch if preallocation has failed meanwhile. The kernel reports a writeback
        // error only once, so the preallocation write may have received this batch's error.
        if (this.failure !== undefined) throw this.failure;
        batch.settled.resolve();
        this.#prepare(length);
        this.#idle = records;
        this.#idle.clear();
      } catch (error) {
        this.#fail(error, batch);
      }
    }
    this.#writing = undefined;
  }

  /** Returns the batch being filled and starts the next, in a new segment if this one is full. */
  #seal(): Batch {
    // The hard state comes last, where it marks the end of the batch (see beyond-tail.ts).
    this.#encodeState();
    const batch = this.#batch;
    this.#batch = newBatch(this.#idle);
    const end = (batch.segment === undefined ? this.#offset : 0) + batch.records.length;
    if (end < this.#segmentBytes && !this.#isCutDue) return batch;
    this.#isCutDue = false;
    const newest = batch.segment ?? (this.#segments.at(-1) as Segment);
    const sequence = newest.sequence + 1;
    const firstIndex = this.#lastIndex + 1;
    const path = joinPath(this.#directory, segmentName(sequence, firstIndex));
    this.#batch.segment = { path, sequence, firstIndex };
    this.#batch.records.addCrc(this.#crc);
    this.#add(RecordType.METADATA, this.#metadata);
    this.#isStateWaiting = this.#hardState.term > 0;
    this.#encodeState();
    return batch;
  }

  async #switchSegment(segment: Segment): Promise<void> {
    await this.#preallocator.stop();
    const ended = this.#file;
    this.#file = (await this.#preallocated) ?? (await this.#preallocate(segment.sequence));
    this.#preallocated = undefined;
    this.#preallocator = this.#newPreallocator(this.#file, this.#preallocateBytes);
    try {
      // Set the finished segment's size to the end of its records, as etcd does, but not below the
      // regular segment size. If a crash prevents this, the trailing zeros are harmless.
      await ended.truncate(Math.max(this.#offset, this.#segmentBytes));
    } finally {
      await ended.close();
    }
  }

  /** Renames a segment once its first batch is durable, so it never appears without a header. */
  async #name(segment: Segment): Promise<void> {
    await this.#disk.rename(this.#preallocatedPath(segment.sequence), segment.path);
    await this.#disk.syncDirectory(this.#directory);
  }

  /** Starts background preallocation: zeros ahead of the tail, and the next segment. */
  #prepare(writtenBytes: number): void {
    if (writtenBytes <= ZERO_AHEAD_BATCH_BYTES_MAX) this.#preallocator.advance(this.#offset);
    if (this.#preallocated !== undefined || this.#batch.segment !== undefined) return;
    if (this.#offset < this.#segmentBytes - PREALLOCATE_BEFORE_BYTES) return;
    const { sequence } = this.#segments.at(-1) as Segment;
    // On failure (such as a full disk), `#switchSegment` tries again when the segment is needed.
    this.#preallocated = this.#preallocate(sequence + 1).catch(() => undefined);
  }

  async #preallocate(sequence: number): Promise<OpenFile> {
    const file = await this.#disk.open(this.#preallocatedPath(sequence), "create");
    try {
      await file.truncate(this.#segmentBytes);
      const zeros = Math.min(this.#preallocateBytes, this.#segmentBytes);
      if (zeros > 0) await file.write(Buffer.alloc(zeros), 0);
      await file.sync();
      return file;
    } catch (error) {
      await file.close();
      await this.#disk.remove(file.path);
      throw error;
    }
  }

  async #dropPreallocated(): Promise<void> {
    const preallocated = this.#preallocated;
    if (preallocated === undefined) return;
    this.#preallocated = undefined;
    try {
      const file = await preallocated;
      if (file === undefined) return;
      await file.close();
      await this.#disk.remove(file.path);
    } catch {
      // Ignore the error: a leftover file is removed when the WAL is next opened.
    }
  }

  #preallocatedPath(sequence: number): string {
    return joinPath(this.#directory, `${sequence % 2}.tmp`);
  }

  #newPreallocator(file: OpenFile, at: number): Preallocator {
    const limit = pageStart(this.#segmentBytes);
    const limits = { at: pageEnd(at), limit, aheadBytes: this.#preallocateBytes };
    return new Preallocator(file, limits, (error) => this.#fail(error, undefined));
  }

  /** Fails the WAL permanently, rejecting the failed batch, the queued one and all later calls. */
  #fail(cause: unknown, batch: Batch | undefined): void {
    const reason = errorText(cause);
    this.#failure ??= new WalFailed(
      `cannot write the write-ahead log in ${this.#directory}: ${reason}; ` +
        "unacknowledged writes may be lost; fix the disk and restart this member",
      { cause },
    );
    for (const { settled } of [batch ?? this.#batch, this.#batch]) {
      settled.promise.catch(() => undefined);
      settled.reject(this.#failure);
    }
  }
}

function newBatch(records: RecordBuffer): Batch {
  let resolve = (): void => undefined;
  let reject: (error: Error) => void = resolve;
  const promise = new Promise<void>((onResolve, onReject) => {
    resolve = onResolve;
    reject = onReject;
  });
  return { records, settled: { promise, resolve, reject }, segment: undefined };
}
