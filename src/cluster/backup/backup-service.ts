/**
 * Scheduled backups of one member: takes a snapshot of the store every period, archives
 * the WAL in between, and removes expired files. Each member backs up to
 * its own directory, so losing one disk or member does not stop backups.
 *
 * Backups only read from the member, which never waits for them. A failed backup is logged, counted
 * in the metrics and retried; it does not affect the member.
 */
import { errorText } from "#base";
import type { Timer } from "#io";
import { readChain } from "./chain.ts";
import { BackupStopped, codeOf, MemberQuarantined } from "./errors.ts";
import { warnOfForeignBackups } from "./foreign-backups.ts";
import {
  CLOSE_MS,
  COLLECT_MS,
  GAP_SNAPSHOT_MS,
  INCARNATION_WAIT_MS,
  RETRIES_MAX,
  RETRY_MS,
} from "./limits.ts";
import { pathIn } from "./location.ts";
import { LogArchiver } from "./log-archiver.ts";
import { ownDirectory } from "./own-directory.ts";
import { Pace } from "./pace.ts";
import { prune } from "./prune.ts";
import { SnapshotMismatch } from "./snapshot-file.ts";
import { SnapshotUploader } from "./snapshot-upload.ts";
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
  readonly #uploader: SnapshotUploader;
  /** Apart from the uploader's rate limiter, so that WAL archiving never waits for a snapshot. */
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
  /** After a failure, WAL archiving is suspended until this time. */
  #collectFromMs = 0;
  #isCollectFailing = false;
  #collecting: Promise<void> | undefined;
  #snapshotting: Promise<void> | undefined;
  #isClosed = false;

  constructor(parts: BackupParts) {
    this.#parts = parts;
    this.#uploader = new SnapshotUploader(parts);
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
    this.#uploader.stop();
    const timer = Promise.withResolvers<void>();
    const deadline = this.#parts.timers.after(CLOSE_MS, timer.resolve);
    await Promise.race([this.#finishPendingWork(), timer.promise]);
    deadline.cancel();
    this.#logPace.stop();
    await this.#parts.location.close();
    await this.#unlock();
  }

  /** May hang with the backup location, so `close` races it against a timeout. */
  async #finishPendingWork(): Promise<void> {
    await this.#collecting;
    if (this.#archiver !== undefined && !this.#isCollectFailing) {
      await this.#archiver.collect().catch(() => undefined);
      await this.#archiver.finish().catch(() => undefined);
    }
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
    if (codeOf(error) === "ENOENT") this.#archiver = undefined;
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
    const { source, clock, location, settings, logger } = this.#parts;
    const isWaiting = clock.monotonicMs() - published.atMs < INCARNATION_WAIT_MS;
    if (source.incarnation === undefined && isWaiting) return undefined;
    const directory = await this.#chooseDirectory(published.index, published.revision);
    await this.#makeDirectory(directory);
    // A killed process may have left a partial snapshot, and the next one may be hours away.
    await location.store.removeUnfinished(directory);
    const chain = await readChain(location.store, directory);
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
      directory: chain.directory,
      "period-ms": settings.periodMs,
      "log-period-ms": settings.logPeriodMs,
      "retention-ms": settings.retentionMs,
      "newest-backup": newest?.name ?? "none",
    });
    archiver.resume(chain);
    return archiver;
  }

  /** Chooses the backup directory once: the member's log can be rolled back only at a restart. */
  async #chooseDirectory(knownIndex: number, revision: number): Promise<string> {
    if (this.#directory !== undefined) return this.#directory;
    const { source, location } = this.#parts;
    this.#directory = await ownDirectory({ source, location, knownIndex });
    await warnOfForeignBackups(this.#parts, this.#directory, revision);
    return this.#directory;
  }

  async #makeDirectory(directory: string): Promise<void> {
    const { local } = this.#parts.location;
    if (local === undefined) return;
    // Drop the lock if its directory is gone, so that the recreated directory is locked too.
    if (!(await local.exists(directory))) await this.#unlock();
    await local.makeDirectory(directory);
    this.#lock ??= await this.#parts.lock?.(local.describe(directory)).catch((error: Error) => {
      // If the file system has no locks (ENOLCK, as on some NFS mounts), back up without one.
      if (codeOf(error.cause) !== "ENOLCK") throw error;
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
        directory: this.#parts.location.store.describe(directory),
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
    const { location, clock, logger } = this.#parts;
    const startMs = clock.monotonicMs();
    this.#snapshotStartedMs = startMs;
    const { file, bytes, isVerified } = await this.#uploader.upload(directory);
    this.metrics.snapshots += 1;
    this.metrics.bytesWritten += bytes;
    this.metrics.lastSnapshot = file;
    this.metrics.lastSnapshotBytes = bytes;
    this.metrics.lastSnapshotSeconds = (clock.monotonicMs() - startMs) / 1000;
    logger.info(isVerified ? "created and verified a backup" : "created a backup", {
      path: location.store.describe(pathIn(directory, file.name)),
      revision: file.revision,
      "size-bytes": bytes,
      "took-ms": Math.round(clock.monotonicMs() - startMs),
    });
  }

  async #prune(directory: string): Promise<void> {
    const segmentCount = await prune(this.#parts, directory);
    if (this.#archiver !== undefined) this.#archiver.segmentCount = segmentCount;
  }
}
