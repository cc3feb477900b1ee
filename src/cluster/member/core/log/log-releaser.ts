/**
 * Releases the part of the log that the store holds durably. Every `snapshotCount` entries it
 * writes a snapshot record, compacts the log to `snapshotCatchUpEntries` before it, and purges
 * released segments beyond the newest `walsMax` (RA-05, WL-09, WL-10).
 *
 * Nothing is released while a snapshot is being sent. Afterwards the entries that its receiver
 * still lacks are kept, or the receiver would need another snapshot at once.
 *
 * A replica may be disconnected for a long time, and a snapshot may have to cross a slow link. So
 * in a cluster with replicas, a segment is released only when it is due to be purged. This costs no
 * extra disk space.
 *
 * On a disk that is nearly full, only the newest segments are kept, whatever the counts say. The
 * counts know nothing of bytes, and no write would come to reach them once puts are refused.
 */
import type { AppliedPoint } from "#backend";
import { storePassMsMax, toError } from "#base";
import type { Logger, Timer, Timers } from "#io";
import type { WalSnapshot } from "#wal";
import type { ConfState } from "#wire";

/** The WAL operations that are needed to release and purge old segments. */
export interface ReleasableWal {
  readonly segments: readonly { readonly firstIndex: number }[];
  cut(): Promise<number>;
  saveSnapshot(snapshot: WalSnapshot): Promise<void>;
  release(index: number): void;
  purge(segmentsMax: number): Promise<string[]>;
}

export interface LogReleaserOptions {
  readonly wal: ReleasableWal;
  /** Raft's view of the log. A release advances its first index. */
  readonly storage?: { release(index: number): void };
  /** The configuration of the applied state. */
  readonly confState: () => ConfState;
  /** The last index that a connected follower has; undefined if there is no such follower. */
  readonly matchOf: (id: bigint) => number | undefined;
  readonly hasReplicas: () => boolean;
  readonly isDiskLow: () => boolean;
  readonly settings: {
    readonly snapshotCount: number;
    readonly snapshotCatchUpEntries: number;
    readonly walsMax: number;
  };
  readonly timers: Timers;
  readonly logger?: Pick<Logger, "info">;
  /** Index of the newest snapshot record in the log; 0 by default. */
  readonly snapshotIndex?: number;
  readonly onFatal: (error: Error) => void;
}

export interface SentSnapshot {
  readonly to: bigint;
  readonly index: number;
  readonly sizeBytes: number;
}

/**
 * How long the log is kept after a snapshot was sent, before the receiver's progress is checked
 * (RA-05).
 */
const HOLD_AFTER_SNAPSHOT_MS = 30_000;
/**
 * After a follower receives a snapshot, the log is kept so that it can catch up. This ends once the
 * follower's lag has failed to shrink in this many consecutive checks.
 */
const STALLED_CHECKS_MAX = 4;
/** How many WAL segments stay available to replicas if `walsMax` is 0 (never purge). */
const REPLICA_SEGMENTS = 5;
/** How many WAL segments stay on a nearly full disk: enough for a follower that lags a little. */
const LOW_DISK_SEGMENTS = 2;

/** A follower that received a snapshot, and for which the log is kept until it catches up. */
interface Receiver {
  readonly nextCheck: Timer;
  /**
   * The receiver's match index at the previous check; 0 until that index is past the snapshot's
   * index.
   */
  readonly match: number;
}

export class LogReleaser {
  readonly #options: LogReleaserOptions;
  #snapshotIndex: number;
  /** The log may be compacted up to this index once no snapshot transfer needs it. */
  #releasable = 0;
  /** The log before this index is unreadable and must be removed. */
  #unreadableBefore: number | undefined;
  #released = 0;
  /** The number of snapshots being sent. */
  #holds = 0;
  readonly #receivers = new Map<bigint, Receiver>();
  #durableIndex = 0;
  #running: Promise<void> | undefined;
  #isClosed = false;

  constructor(options: LogReleaserOptions) {
    this.#options = options;
    this.#snapshotIndex = options.snapshotIndex ?? 0;
  }

  /**
   * Discards an unreadable part of the log. Starts a new WAL segment, and removes the older
   * segments once the store durably holds an entry of the new segment. Followers that needed the
   * removed entries get a snapshot.
   */
  async discardUnreadable(): Promise<void> {
    if (this.#unreadableBefore !== undefined) return;
    this.#unreadableBefore = await this.#options.wal.cut();
  }

  /** Called when the store has made all entries up to `point` durable. */
  durable(point: AppliedPoint): void {
    this.#durableIndex = point.index;
    if (this.#running !== undefined || this.#isClosed) return;
    if (this.#unreadableBefore !== undefined && point.index >= this.#unreadableBefore) {
      return this.#run(this.#dropUnreadable(point));
    }
    const firstKept = this.#firstKeptOnLowDisk();
    if (firstKept <= point.index) return this.#run(this.#drop(point, firstKept, LOW_DISK_SEGMENTS));
    const { snapshotCount } = this.#options.settings;
    if (point.index - this.#snapshotIndex >= snapshotCount) this.#run(this.#record(point));
    else if (this.#isDue()) this.#run(this.#release());
  }

  /** Keeps the log from being compacted while a snapshot is sent. Pair each call with `unhold`. */
  hold(): void {
    this.#holds += 1;
  }

  /**
   * Ends a `hold`. If the snapshot was `delivered`, the log is kept a while longer for its
   * receiver. This is not done after a failed transfer, which is retried at once: repeated failures
   * would grow the log until the disk is full.
   */
  unhold(delivered: SentSnapshot | undefined): void {
    this.#holds -= 1;
    if (this.#isClosed) return;
    if (delivered === undefined) this.#releaseDue();
    else this.#holdFor(delivered);
  }

  /**
   * Keeps the log from being compacted while a follower installs the snapshot that it was sent, and
   * afterward for as long as the follower's lag shrinks.
   */
  #holdFor({ to, index, sizeBytes }: SentSnapshot): void {
    const { timers, matchOf, settings } = this.#options;
    let installChecks = storePassMsMax(sizeBytes) / HOLD_AFTER_SNAPSHOT_MS;
    let leastLag = Infinity;
    let stalledChecks = 0;
    const isNeeded = (match: number): boolean => {
      installChecks -= 1;
      if (match <= index && installChecks > 0) return true;
      const lag = this.#durableIndex - match;
      stalledChecks = lag < leastLag ? 0 : stalledChecks + 1;
      leastLag = Math.min(leastLag, lag);
      return lag > settings.snapshotCatchUpEntries && stalledChecks < STALLED_CHECKS_MAX;
    };
    const check = (): void => {
      const match = matchOf(to);
      if (match !== undefined && isNeeded(match)) wait(match > index ? match : 0);
      else this.#receivers.delete(to);
      this.#releaseDue();
    };
    const wait = (match: number): void => {
      this.#receivers.set(to, { nextCheck: timers.after(HOLD_AFTER_SNAPSHOT_MS, check), match });
    };
    this.#receivers.get(to)?.nextCheck.cancel();
    wait(0);
  }

  #releaseDue(): void {
    if (this.#running === undefined && this.#isDue()) this.#run(this.#release());
  }

  get isHeld(): boolean {
    return this.#holds > 0 || this.#receivers.size > 0;
  }

  /** Settles when no snapshot record is being written and no WAL segment is being purged. */
  async idle(): Promise<void> {
    await this.#running;
  }

  /** Waits for the work in progress. No more is started. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const { nextCheck } of this.#receivers.values()) nextCheck.cancel();
    this.#receivers.clear();
    await this.#running;
  }

  /** The first index to keep if segments must go to free disk space now, or else infinity. */
  #firstKeptOnLowDisk(): number {
    const { wal, settings, isDiskLow } = this.#options;
    if (!isDiskLow() || this.isHeld || settings.walsMax === 0) return Infinity;
    if (wal.segments.length <= LOW_DISK_SEGMENTS) return Infinity;
    return wal.segments.at(-LOW_DISK_SEGMENTS)?.firstIndex ?? Infinity;
  }

  #isDue(): boolean {
    return this.#unneededIndex() > this.#released;
  }

  /** The index up to which the log may be released now. */
  #unneededIndex(): number {
    let index = this.#holds > 0 ? 0 : this.#releasable;
    for (const { match } of this.#receivers.values()) index = Math.min(index, match);
    const { wal, settings, hasReplicas } = this.#options;
    if (index <= this.#released || !hasReplicas()) return index;
    const oldestKept = wal.segments.at(-(settings.walsMax || REPLICA_SEGMENTS));
    return Math.min(index, oldestKept?.firstIndex ?? 0);
  }

  #run(work: Promise<unknown>): void {
    const running = work.then(
      () => {
        this.#running = undefined;
      },
      (error: unknown) => {
        this.#running = undefined;
        this.#options.onFatal(toError(error));
      },
    );
    this.#running = running;
  }

  /** Writes a snapshot record at `point`, then releases the part of the log that is not needed. */
  async #record(point: AppliedPoint): Promise<void> {
    await this.#saveSnapshot(point);
    this.#releasable = Math.max(0, point.index - this.#options.settings.snapshotCatchUpEntries);
    if (this.#isDue()) await this.#release();
  }

  async #dropUnreadable(point: AppliedPoint): Promise<void> {
    await this.#drop(point, point.index, 1);
    this.#unreadableBefore = undefined;
  }

  /** Writes a snapshot record at `point`, then releases the log up to `index`, needed or not. */
  async #drop(point: AppliedPoint, index: number, segmentsMax: number): Promise<void> {
    await this.#saveSnapshot(point);
    this.#releasable = Math.max(this.#releasable, index);
    await this.#release(Math.max(this.#released, index), segmentsMax);
  }

  /** The store must already be durable at `point` (WL-09). */
  async #saveSnapshot({ index, term }: AppliedPoint): Promise<void> {
    const { wal, confState, logger } = this.#options;
    await wal.saveSnapshot({ index, term, confState: confState() });
    logger?.info("saved snapshot", { "snapshot-index": index });
    this.#snapshotIndex = index;
  }

  async #release(
    index = this.#unneededIndex(),
    segmentsMax = this.#options.settings.walsMax,
  ): Promise<void> {
    const { wal, storage } = this.#options;
    this.#released = index;
    storage?.release(index);
    wal.release(index);
    await wal.purge(segmentsMax);
  }
}
