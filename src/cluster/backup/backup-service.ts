/**
 * Scheduled backups of one member: takes a snapshot of the store every period, archives
 * the WAL in between, and removes expired files. Each member backs up to
 * its own directory, so losing one disk or member does not stop backups.
 *
 * Backups only read from the member, which never waits for them. A failed backup is logged, counted
 * in the metrics and retried; it does not affect the member.
 */
import { errorText, parentOf } from "#base";
import type { SnapshotSource, Timer } from "#io";
import { readChain } from "./chain.ts";
import { BackupStopped, MemberQuarantined } from "./errors.ts";
import { warnOfForeignBackups } from "./foreign-backups.ts";
import { checkSnapshotFile, SnapshotMismatch, writeSnapshotFile } from "./snapshot-file.ts";
import {
  CLOSE_MS,
  COLLECT_MS,
  GAP_SNAPSHOT_MS,
  INCARNATION_WAIT_MS,
  REST_MS,
  RETRIES_MAX,
  RETRY_MS,
  STALLED_MS,
  WORK_MS,
} from "./limits.ts";
import { LogArchiver } from "./log-archiver.ts";
import { nameSnapshotFile, PART_SUFFIX } from "./names.ts";
import { ownDirectory } from "./own-directory.ts";
import { Pace } from "./pace.ts";
import { expiredFiles } from "./retention.ts";
import type { BackupMetrics, BackupParts } from "./types.ts";

export class BackupService {
  readonly metrics: BackupMetrics = {
    snapshots: 0,
    snapshotFailures: 0,
    snapshotMismatches: 0,
    segments: 0,
    segmentFailures: 0,
    gaps: 0,
    bytesWritten: 0,
    lastSnapshot: undefined,
    lastSnapshotSeconds: 0,
    lastSnapshotBytes: 0,
    archivedIndex: 0,
    archivedTimeMs: 0,
  };
  readonly #parts: BackupParts;
  /** Separate rate limiters, so that WAL archiving never waits for a snapshot. */
  readonly #snapshotPace: Pace;
  readonly #logPace: Pace;
  readonly #collector: Timer;
  /** Applied index, revision and time when the member published its attributes; else undefined. */
  #published:
    | { readonly index: number; readonly revision: number; readonly atMs: number }
    | undefined;
  #directory: string | undefined;
  #lock: { release(): Promise<void> } | undefined;
  #archiver: LogArchiver | undefined;
  #snapshotTimer: Timer | undefined;
  #retries = 0;
  #snapshotDueMs = 0;
  #snapshotStartedMs = Number.NEGATIVE_INFINITY;
  #isGapOpen = false;
  #lastPauseMs = 0;
  /** After a failure, WAL archiving is suspended until this time. */
  #collectFromMs = 0;
  #isCollectFailing = false;
  #collecting: Promise<void> | undefined;
  #snapshotting: Promise<void> | undefined;
  #isClosed = false;

  constructor(parts: BackupParts) {
    this.#parts = parts;
    this.#snapshotPace = new Pace(parts);
    this.#logPace = new Pace(parts);
    this.#collector = parts.timers.every(COLLECT_MS, () => this.#tick());
    void parts.source.published.then((isPublished) => {
      const { applied, revision } = parts.source.position;
      const atMs = parts.clock.monotonicMs();
      if (isPublished) this.#published = { index: applied.index, revision, atMs };
      this.#tick();
    });
  }

  /** Resolves when no snapshot or archiving is in progress. For tests. */
  async idle(): Promise<void> {
    while (this.#collecting !== undefined || this.#snapshotting !== undefined) {
      await this.#collecting;
      await this.#snapshotting;
    }
  }

  /** Waits up to CLOSE_MS to complete the open WAL file, and abandons any other work. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#collector.cancel();
    this.#snapshotTimer?.cancel();
    this.#snapshotPace.stop();
    const timer = Promise.withResolvers<void>();
    const deadline = this.#parts.timers.after(CLOSE_MS, timer.resolve);
    await Promise.race([this.#finishPendingWork(), timer.promise]);
    deadline.cancel();
    this.#logPace.stop();
    await this.#unlock();
  }

  /** May hang with the backup location, so `close` races it against a timeout. */
  async #finishPendingWork(): Promise<void> {
    await this.#collecting;
    if (this.#archiver !== undefined && !this.#isCollectFailing) {
      await this.#archiver.collect().catch(() => undefined);
      await this.#archiver.finish().catch(() => undefined);
    }
    await this.#archiver?.close();
    await this.#snapshotting;
  }

  #tick(): void {
    if (this.#isClosed || this.#collecting !== undefined) return;
    if (this.#parts.clock.monotonicMs() < this.#collectFromMs) return;
    this.#collecting = this.#collect().finally(() => {
      this.#collecting = undefined;
    });
  }

  /** Never rejects. */
  async #collect(): Promise<void> {
    try {
      if (this.#parts.source.isQuarantined) throw new MemberQuarantined();
      this.#archiver ??= await this.#begin();
      if (this.#archiver === undefined) return;
      await this.#archiver.collect();
      if (this.#isCollectFailing) this.#parts.logger.info("WAL archiving resumed");
      this.#isCollectFailing = false;
    } catch (error) {
      this.#collectFailed(error);
    }
  }

  #collectFailed(error: unknown): void {
    if (error instanceof BackupStopped) return;
    const { clock, logger, settings } = this.#parts;
    // The disk may have been replaced: start over with a new archiver.
    if ((error as { code?: string }).code === "ENOENT") this.#archiver = undefined;
    this.metrics.segmentFailures += 1;
    this.#collectFromMs = clock.monotonicMs() + RETRY_MS;
    if (this.#isCollectFailing) return;
    this.#isCollectFailing = true;
    logger.error("cannot archive the WAL; retrying every 15 s", {
      location: settings.location,
      error: errorText(error),
    });
  }

  /** Starts archiving and schedules the first snapshot. Returns undefined if it is too early. */
  async #begin(): Promise<LogArchiver | undefined> {
    const published = this.#published;
    // Until it has published its attributes, the member may not know the cluster's incarnation ID.
    if (this.#snapshotting !== undefined || published === undefined) return undefined;
    const { source, clock, disk, settings, logger } = this.#parts;
    const isWaiting = clock.monotonicMs() - published.atMs < INCARNATION_WAIT_MS;
    if (source.incarnation === undefined && isWaiting) return undefined;
    const directory = await this.#chooseDirectory(published.index, published.revision);
    await this.#makeDirectory(directory);
    await this.#removeLeftovers(directory);
    const chain = await readChain(disk, directory);
    const archiver = new LogArchiver({
      ...this.#parts,
      directory,
      pace: this.#logPace,
      periodMs: settings.logPeriodMs,
      metrics: this.metrics,
      onGap: () => this.#gapFound(directory),
    });
    const newest = chain.snapshots.at(-1);
    if (newest !== undefined) this.metrics.lastSnapshot = newest;
    const dueMs = newest === undefined ? 0 : newest.timeMs + settings.periodMs - clock.wallMs();
    this.#scheduleSnapshot(directory, Math.min(Math.max(0, dueMs), settings.periodMs));
    logger.info("scheduled backups started", {
      directory,
      "period-ms": settings.periodMs,
      "log-period-ms": settings.logPeriodMs,
      "retention-ms": settings.retentionMs,
      "newest-backup": newest?.name ?? "none",
    });
    await archiver.resume(chain);
    return archiver;
  }

  /** Chooses the backup directory once: the member's log can be rolled back only at a restart. */
  async #chooseDirectory(knownIndex: number, revision: number): Promise<string> {
    if (this.#directory !== undefined) return this.#directory;
    const { source, disk, settings } = this.#parts;
    const { location } = settings;
    this.#directory = await ownDirectory({ disk, source, location, knownIndex });
    await warnOfForeignBackups(this.#parts, this.#directory, revision);
    return this.#directory;
  }

  async #makeDirectory(directory: string): Promise<void> {
    const { disk, settings } = this.#parts;
    // Drop the lock if its directory is gone, so that the recreated directory is locked too.
    if (!(await disk.exists(directory))) await this.#unlock();
    await disk.makeDirectory(directory, 0o700);
    for (const made of [settings.location, directory]) await disk.syncDirectory(parentOf(made));
    this.#lock ??= await this.#parts.lock?.(directory).catch((error: Error) => {
      // If the file system has no locks (ENOLCK, as on some NFS mounts), back up without one.
      if ((error.cause as { code?: string } | undefined)?.code !== "ENOLCK") throw error;
      this.#parts.logger.warn("writing backups without a lock", { error: error.message });
      return { release: () => Promise.resolve() };
    });
    if (!this.#isClosed) return;
    await this.#unlock();
    throw new BackupStopped();
  }

  async #unlock(): Promise<void> {
    const lock = this.#lock;
    this.#lock = undefined;
    await lock?.release();
  }

  /**
   * Removes partial files that a killed process left, since the next snapshot may be hours away.
   */
  async #removeLeftovers(directory: string): Promise<void> {
    const { disk, logger } = this.#parts;
    for (const name of await disk.list(directory)) {
      if (!name.endsWith(PART_SUFFIX)) continue;
      await disk.remove(`${directory}/${name}`);
      logger.info("removed an incomplete backup", { path: `${directory}/${name}` });
    }
  }

  /* Snapshots */

  #scheduleSnapshot(directory: string, delayMs: number): void {
    if (this.#isClosed) return;
    this.#snapshotTimer?.cancel();
    this.#snapshotDueMs = this.#parts.clock.monotonicMs() + delayMs;
    this.#snapshotTimer = this.#parts.timers.after(delayMs, () => {
      this.#isGapOpen = false;
      this.#snapshotting = this.#snapshot(directory).finally(() => {
        this.#snapshotting = undefined;
      });
    });
  }

  /** Schedules an early snapshot: only one that starts after a gap in the archive closes it. */
  #gapFound(directory: string): void {
    if (this.#isGapOpen) return;
    this.#isGapOpen = true;
    // A running snapshot schedules the next one when it finishes.
    if (this.#snapshotting !== undefined) return;
    const nowMs = this.#parts.clock.monotonicMs();
    const soonMs = Math.max(0, this.#snapshotStartedMs + GAP_SNAPSHOT_MS - nowMs);
    this.#scheduleSnapshot(directory, Math.min(soonMs, this.#snapshotDueMs - nowMs));
  }

  /** Takes a snapshot and schedules the next one. Never rejects. */
  async #snapshot(directory: string): Promise<void> {
    const { settings, logger } = this.#parts;
    let nextMs = settings.periodMs;
    try {
      // The disk may have been replaced by an empty one.
      await this.#makeDirectory(directory);
      // Prune first: the new snapshot may need the space of expired files.
      await this.#prune(directory);
      await this.#takeSnapshot(directory);
      this.#retries = 0;
      await this.#prune(directory);
    } catch (error) {
      if (error instanceof BackupStopped) return;
      this.metrics.snapshotFailures += 1;
      if (error instanceof SnapshotMismatch) this.metrics.snapshotMismatches += 1;
      this.#retries = this.#retries >= RETRIES_MAX ? 0 : this.#retries + 1;
      if (this.#retries > 0) nextMs = Math.min(nextMs, RETRY_MS);
      logger.error("cannot back up the store", {
        directory,
        error: errorText(error),
        "next-attempt-ms": nextMs,
      });
    } finally {
      this.#scheduleSnapshot(
        directory,
        this.#isGapOpen ? Math.min(nextMs, GAP_SNAPSHOT_MS) : nextMs,
      );
    }
  }

  async #takeSnapshot(directory: string): Promise<void> {
    const { source, disk, digests, clock, logger } = this.#parts;
    const path = `${directory}/image${PART_SUFFIX}`;
    const startMs = clock.monotonicMs();
    this.#snapshotStartedMs = startMs;
    try {
      if (source.isQuarantined) throw new MemberQuarantined();
      const { revision: revisionBefore } = source.position;
      const { snapshot, applied } = await source.maintenance.openBboltSnapshot();
      // Date the file after opening the snapshot, so that it holds no write later than its date.
      const timeMs = clock.wallMs();
      // Start hashing now: by the time the file is verified, the revision may be compacted.
      const hashing = source.maintenance
        .hashKv(revisionBefore, () => this.#throttleHashing())
        .catch((error: Error) => error);
      const progress = this.#withStallTimeout(snapshot);
      let bytes: number;
      try {
        bytes = await writeSnapshotFile(snapshot, { disk, digests, pace: progress, path });
      } finally {
        progress.end();
        snapshot.close();
        await hashing;
      }
      const reader = await this.#parts.openReader(path);
      let revision: number;
      try {
        revision = await checkSnapshotFile({ path, reader, applied, wanted: await hashing });
      } finally {
        await reader.close();
      }
      // The member may have been quarantined while the snapshot was being written.
      if (source.isQuarantined) throw new MemberQuarantined();
      const named = nameSnapshotFile({ timeMs, revision, index: applied.index });
      await disk.rename(path, `${directory}/${named.name}`);
      await disk.syncDirectory(directory);
      this.metrics.snapshots += 1;
      this.metrics.bytesWritten += bytes;
      this.metrics.lastSnapshot = named;
      this.metrics.lastSnapshotBytes = bytes;
      this.metrics.lastSnapshotSeconds = (clock.monotonicMs() - startMs) / 1000;
      logger.info("created and verified a backup", {
        path: `${directory}/${named.name}`,
        revision,
        "size-bytes": bytes,
        "took-ms": Math.round(clock.monotonicMs() - startMs),
      });
    } catch (error) {
      await disk.remove(path).catch(() => undefined);
      throw error;
    }
  }

  /**
   * Rate-limits `snapshot`, and closes it if writes stall for STALLED_MS. While a snapshot is
   * open the store cannot reuse pages, so it grows with every write.
   */
  #withStallTimeout(snapshot: SnapshotSource): Pick<Pace, "spend"> & { end(): void } {
    const { timers } = this.#parts;
    let isStalled = false;
    const wait = (): Timer =>
      timers.after(STALLED_MS, () => {
        isStalled = true;
        snapshot.close();
      });
    let timer = wait();
    return {
      spend: async (bytes) => {
        timer.cancel();
        if (isStalled)
          throw new Error(`writes to the backup location stalled for ${STALLED_MS} ms`);
        timer = wait();
        await this.#snapshotPace.spend(bytes);
      },
      end: () => timer.cancel(),
    };
  }

  /**
   * Keeps HashKV from delaying client requests: yields to the event loop after each step, and
   * pauses for REST_MS after every WORK_MS of work.
   */
  #throttleHashing(): Promise<void> {
    if (this.#isClosed) return Promise.reject(new BackupStopped());
    const { clock, timers } = this.#parts;
    const { promise, resolve } = Promise.withResolvers<void>();
    if (clock.monotonicMs() - this.#lastPauseMs < WORK_MS) {
      timers.soon(resolve);
      return promise;
    }
    timers.after(REST_MS, () => {
      this.#lastPauseMs = clock.monotonicMs();
      resolve();
    });
    return promise;
  }

  async #prune(directory: string): Promise<void> {
    const { disk, clock, settings, logger } = this.#parts;
    const chain = await readChain(disk, directory);
    const names = expiredFiles(chain, {
      nowMs: clock.wallMs(),
      retentionMs: settings.retentionMs,
    });
    if (names.length === 0) return;
    let failure: { readonly path: string; readonly error: string } | undefined;
    for (const name of names) {
      const path = `${directory}/${name}`;
      await disk.remove(path).catch((error: unknown) => {
        failure ??= { path, error: errorText(error) };
      });
    }
    if (failure !== undefined) {
      logger.warn("cannot remove an expired backup; it keeps using disk space", failure);
    }
    await disk.syncDirectory(directory);
    const left = await readChain(disk, directory);
    if (this.#archiver !== undefined) this.#archiver.segmentCount = left.segments.length;
    const count =
      chain.snapshots.length + chain.segments.length - left.snapshots.length - left.segments.length;
    if (count > 0) logger.info("removed old backups", { directory, count, oldest: names[0] });
  }
}
