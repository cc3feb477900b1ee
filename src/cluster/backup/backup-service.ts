/**
 * Scheduled backups of one member: takes a snapshot of the store every period, archives
 * the WAL in between, and removes expired files. Each member writes to its own directory. With
 * `hasOneUploader`, it does so only while no other member does (takeover.ts).
 *
 * Backups only read from the member, which never waits for them. A failed backup is logged, counted
 * in the metrics and retried; it does not affect the member.
 */
import { errorText } from "#base";
import type { Timer } from "#io";
import type { Chain } from "./chain.ts";
import { ChainCheck } from "./chain-check.ts";
import { coverageOf } from "./coverage.ts";
import { BackupStopped, codeOf, MemberQuarantined } from "./errors.ts";
import { endsEncrypted, warnOfForeignBackups } from "./foreign-backups.ts";
import {
  CLOSE_MS,
  collectMsFor,
  GAP_SNAPSHOT_MS,
  RETRIES_MAX,
  RETRY_MS,
  STALLED_MS,
} from "./limits.ts";
import { pathIn } from "./location.ts";
import { LogArchiver } from "./log-archiver.ts";
import { OwnDirectory } from "./own-directory.ts";
import { Pruner } from "./prune.ts";
import { SnapshotMismatch } from "./snapshot-file.ts";
import { snapshotDelayMs, snapshotPeriodMs } from "./snapshot-period.ts";
import { SnapshotUploader } from "./snapshot-upload.ts";
import { Timeline } from "./timeline.ts";
import type { BackupMetrics, BackupParts } from "./types.ts";
import { UploadRole } from "./upload-role.ts";

/** Where the member's backups go. It is replaced when the member moves to another directory. */
interface Place {
  readonly own: OwnDirectory;
  readonly directory: string;
  /** Undefined if this member always uploads. */
  readonly role: UploadRole | undefined;
  readonly check: ChainCheck;
}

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
    periodMs: 0,
    lastSnapshotSeconds: 0,
    lastSnapshotBytes: 0,
    archivedIndex: 0,
    archivedTimeMs: 0,
    isUploading: false,
    restorable: undefined,
    problem: undefined,
    divergence: undefined,
  };
  readonly #parts: BackupParts;
  readonly #uploader: SnapshotUploader;
  readonly #pruner: Pruner;
  readonly #timeline: Timeline;
  readonly #collector: Timer;
  /** Undefined until the member has published its attributes, and so knows its incarnation. */
  #own: OwnDirectory | undefined;
  #place: Place | undefined;
  #lock: { release(): Promise<void> } | undefined;
  #archiver: LogArchiver | undefined;
  #snapshotTimer: Timer | undefined;
  #retries = 0;
  #snapshotDueMs = 0;
  #snapshotStartedMs = Number.NEGATIVE_INFINITY;
  #isGapOpen = false;
  /** After a failure, WAL archiving is suspended until this time. */
  #collectFromMs = 0;
  #collectStartedMs = 0;
  /** Why the last attempt failed; undefined if it succeeded. */
  #collectError: string | undefined;
  #snapshotError: string | undefined;
  #collecting: Promise<void> | undefined;
  #snapshotting: Promise<void> | undefined;
  #hasWarnedOfPlain = false;
  #isClosed = false;
  #isAbandoned = false;

  constructor(parts: BackupParts) {
    this.#parts = parts;
    this.#uploader = new SnapshotUploader(parts);
    this.metrics.periodMs = snapshotPeriodMs(parts.settings, this.#storeBytes);
    this.#pruner = new Pruner(parts);
    this.#timeline = new Timeline(parts.settings.logPeriodMs);
    const collectMs = collectMsFor(parts.settings.logPeriodMs);
    this.#collector = parts.timers.every(collectMs, () => this.#tick());
    void parts.source.published.then((isPublished) => {
      if (isPublished) this.#own = new OwnDirectory(parts, this.metrics);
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
    const timeout = Promise.withResolvers<string>();
    const deadline = this.#parts.timers.after(CLOSE_MS, () =>
      timeout.resolve(`the backup location took over ${CLOSE_MS} ms`),
    );
    const error = await Promise.race([this.#archiveRest().catch(errorText), timeout.promise]);
    if (error !== undefined) {
      const fields = { "archived-index": this.metrics.archivedIndex, error };
      this.#parts.logger.warn("stopping without archiving the last WAL entries", fields);
    }
    await Promise.race([this.#snapshotting, timeout.promise]);
    deadline.cancel();
    this.#isAbandoned = true;
    await this.#parts.location.close();
    await this.#unlock();
  }

  /** May hang with the backup location, so `close` races it against a timeout. */
  async #archiveRest(): Promise<undefined> {
    await this.#collecting;
    // An earlier failure has been logged.
    if (this.#collectError !== undefined) return;
    await this.#archiver?.collect();
    await this.#archiver?.finish();
  }

  get #storeBytes(): number {
    return this.#parts.source.status().dbSizeInUseBytes;
  }

  #tick(): void {
    if (!this.#isClosed)
      this.metrics.periodMs = snapshotPeriodMs(this.#parts.settings, this.#storeBytes);
    this.#place?.role?.tick();
    const { clock, source } = this.#parts;
    const nowMs = clock.monotonicMs();
    if (this.#isClosed || source.isQuarantined) this.#timeline.clear();
    else if (this.#own !== undefined) {
      const { applied, revision } = source.position;
      const mark = { ...applied, revision, timeMs: clock.wallMs(), atMs: nowMs };
      this.#timeline.record(mark, this.metrics.archivedIndex);
    }
    const isStalled = this.#collecting !== undefined && nowMs - this.#collectStartedMs > STALLED_MS;
    const stall = isStalled ? `archiving the WAL takes over ${STALLED_MS / 1000} s` : undefined;
    this.metrics.problem =
      this.#collectError ?? this.#snapshotError ?? stall ?? this.#place?.check.damage;
    if (this.#isClosed || this.#collecting !== undefined || nowMs < this.#collectFromMs) return;
    this.#collectStartedMs = nowMs;
    this.#collecting = this.#collect().finally(() => {
      this.#collecting = undefined;
    });
  }

  /** Never rejects. */
  async #collect(): Promise<void> {
    try {
      if (this.#parts.source.isQuarantined) throw new MemberQuarantined();
      const place = await this.#updatePlace();
      if (place === undefined) return;
      const { own, directory, role } = place;
      const listed = await role?.update(own, directory, this.#collectError !== undefined);
      this.metrics.isUploading = role?.isUploading ?? true;
      if (this.metrics.isUploading) {
        this.#archiver ??= await this.#begin(place, listed);
        if (this.#archiver === undefined) return;
        await this.#archiver.collect();
        await this.#checkChain(place);
      } else {
        this.#standBy();
      }
      if (this.#collectError !== undefined) this.#parts.logger.info("WAL archiving resumed");
      this.#collectError = undefined;
    } catch (error) {
      this.#collectFailed(error);
    }
  }

  #collectFailed(error: unknown): void {
    if (error instanceof BackupStopped || this.#isClosed) return;
    const { clock, logger, settings } = this.#parts;
    // The disk may have been replaced: start over with a new archiver.
    if (codeOf(error) === "ENOENT") this.#archiver = undefined;
    this.metrics.segmentFailures += 1;
    this.#collectFromMs = clock.monotonicMs() + RETRY_MS;
    const wasFailing = this.#collectError !== undefined;
    this.#collectError = errorText(error);
    if (wasFailing) return;
    logger.error("cannot archive the WAL; retrying every 15 s", {
      location: settings.location,
      error: errorText(error),
    });
  }

  /** No snapshot is in progress, and the other member archives the entries of the open file. */
  #standBy(): void {
    this.#snapshotTimer?.cancel();
    this.#archiver = undefined;
    this.#isGapOpen = false;
    this.#retries = 0;
    this.#snapshotError = undefined;
    this.metrics.restorable = undefined;
    if (this.#place !== undefined) this.#place.check.damage = undefined;
  }

  async #checkChain(place: Place): Promise<void> {
    const damaged = await place.check.run(place.own, place.directory);
    if (damaged === undefined) return;
    this.#reportRestorable(damaged);
    // The check is repeated after a snapshot, and one that failed is retried.
    if (this.#snapshotting === undefined && this.#snapshotError === undefined)
      this.#gapFound(place);
  }

  /** Starts archiving and schedules the first snapshot. Returns undefined if it is too early. */
  async #begin(place: Place, listed: Chain | undefined): Promise<LogArchiver | undefined> {
    if (this.#snapshotting !== undefined) return undefined;
    const { clock, location, settings, logger } = this.#parts;
    const { own, directory } = place;
    const chain = listed ?? (await own.read(directory)).chain;
    await this.#makeDirectory(directory);
    // A killed process may have left a partial snapshot, and the next one may be hours away.
    const onRemoved = (path: string): void => logger.info("removed an incomplete backup", { path });
    await location.store.removeUnfinished(directory, onRemoved).catch((error: unknown) => {
      logger.warn("cannot remove incomplete backups; they keep using space", {
        error: errorText(error),
      });
    });
    await own.linkToEarlier(directory);
    this.#reportRestorable(chain);
    this.#checkEncryption([chain]);
    const archiver = new LogArchiver({
      ...this.#parts,
      own,
      directory,
      timeline: this.#timeline,
      isAbandoned: () => this.#isAbandoned,
      periodMs: settings.logPeriodMs,
      budgetBytes: settings.budgetBytes,
      metrics: this.metrics,
      onGap: () => this.#gapFound(place),
    });
    const newest = chain.snapshots.at(-1);
    if (newest !== undefined) this.metrics.lastSnapshot = newest;
    if (newest === undefined) this.#scheduleSnapshot(place, 0);
    else this.#scheduleRegular(place, Math.max(0, clock.wallMs() - newest.timeMs));
    logger.info("scheduled backups started", {
      directory: location.store.describe(directory),
      "period-ms": this.metrics.periodMs,
      "log-period-ms": settings.logPeriodMs,
      "retention-ms": settings.retentionMs,
      "retention-tiers": settings.retentionTiers?.map(({ every }) => every).join() ?? "none",
      "newest-backup": newest?.name ?? "none",
    });
    archiver.resume(chain);
    return archiver;
  }

  /** Starts over if the member has moved to another directory. Undefined if it is too early. */
  async #updatePlace(): Promise<Place | undefined> {
    const own = this.#own;
    const directory = await own?.update();
    if (own === undefined || directory === undefined) return undefined;
    if (directory === this.#place?.directory) return this.#place;
    // A snapshot for the former directory is about to be canceled.
    if (this.#snapshotting !== undefined) return undefined;
    const parts = this.#parts;
    const { metrics } = this;
    this.#standBy();
    metrics.lastSnapshot = undefined;
    metrics.archivedIndex = 0;
    await this.#unlock();
    this.#checkEncryption(
      await warnOfForeignBackups(
        parts,
        directory,
        this.#place === undefined ? own.startRevision : parts.source.position.revision,
      ),
    );
    const isSnapshotting = (): boolean => this.#snapshotting !== undefined;
    const role = parts.settings.hasOneUploader
      ? new UploadRole(parts, metrics, isSnapshotting)
      : undefined;
    role?.tick();
    this.#place = { own, directory, role, check: new ChainCheck(parts, metrics) };
    return this.#place;
  }

  /** Warns once if this member's files would be the first plain ones after encrypted ones. */
  #checkEncryption(chains: readonly Chain[]): void {
    const { location, logger, settings } = this.#parts;
    if (location.encoding.isEncrypted || this.#hasWarnedOfPlain || !endsEncrypted(chains)) return;
    this.#hasWarnedOfPlain = true;
    logger.warn(
      "the newest backup is encrypted, but this member's will not be; set --backup-encrypt-to",
      { location: settings.location },
    );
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

  /** Schedules the snapshot that follows one of `ageMs`. The store's size may change meanwhile. */
  #scheduleRegular(place: Place, ageMs: number): void {
    if (this.#isClosed) return;
    const { settings, timers, clock } = this.#parts;
    const logBytes = this.#archiver?.bytesSinceSnapshot ?? 0;
    const storeBytes = this.#storeBytes;
    const delayMs = snapshotDelayMs(settings, { ageMs, logBytes, storeBytes });
    if (delayMs === 0 || settings.isPeriodBySize !== true) {
      return this.#scheduleSnapshot(place, delayMs);
    }
    this.#snapshotTimer?.cancel();
    this.#snapshotDueMs = Infinity;
    const startMs = clock.monotonicMs();
    this.#snapshotTimer = timers.after(delayMs, () => {
      this.#scheduleRegular(place, ageMs + Math.max(delayMs, clock.monotonicMs() - startMs));
    });
  }

  #scheduleSnapshot(place: Place, delayMs: number): void {
    if (this.#isClosed) return;
    this.#snapshotTimer?.cancel();
    this.#snapshotDueMs = this.#parts.clock.monotonicMs() + delayMs;
    this.#snapshotTimer = this.#parts.timers.after(delayMs, () => {
      this.#isGapOpen = false;
      this.#snapshotting = this.#snapshot(place).finally(() => {
        this.#snapshotting = undefined;
      });
    });
  }

  /** Schedules an early snapshot: only one that starts after a gap in the archive closes it. */
  #gapFound(place: Place): void {
    if (this.#isGapOpen) return;
    this.#isGapOpen = true;
    // A running snapshot schedules the next one when it finishes.
    if (this.#snapshotting !== undefined) return;
    const nowMs = this.#parts.clock.monotonicMs();
    const soonMs = Math.max(0, this.#snapshotStartedMs + GAP_SNAPSHOT_MS - nowMs);
    this.#scheduleSnapshot(place, Math.min(soonMs, this.#snapshotDueMs - nowMs));
  }

  /** Takes a snapshot and schedules the next one. Never rejects. */
  async #snapshot(place: Place): Promise<void> {
    const { settings, logger } = this.#parts;
    let nextMs = settings.periodMs;
    try {
      place.own.require(place.directory);
      // The disk may have been replaced by an empty one.
      await this.#makeDirectory(place.directory);
      // Prune first: the new snapshot may need the space of expired files.
      await this.#prune(place);
      await this.#takeSnapshot(place);
      this.#retries = 0;
      this.#snapshotError = undefined;
      await this.#prune(place);
    } catch (error) {
      if (error instanceof BackupStopped || this.#isClosed) return;
      this.#snapshotError = errorText(error);
      this.metrics.snapshotFailures += 1;
      if (error instanceof SnapshotMismatch) this.metrics.snapshotMismatches += 1;
      this.#retries = this.#retries >= RETRIES_MAX ? 0 : this.#retries + 1;
      if (this.#retries > 0) nextMs = Math.min(nextMs, RETRY_MS);
      logger.error("cannot back up the store", {
        directory: this.#parts.location.store.describe(place.directory),
        error: errorText(error),
        "next-attempt-ms": nextMs,
      });
    } finally {
      if (this.#isGapOpen) this.#scheduleSnapshot(place, Math.min(nextMs, GAP_SNAPSHOT_MS));
      else if (this.#snapshotError !== undefined) this.#scheduleSnapshot(place, nextMs);
      else this.#scheduleRegular(place, 0);
    }
  }

  async #takeSnapshot(place: Place): Promise<void> {
    const { location, clock, logger } = this.#parts;
    const startMs = clock.monotonicMs();
    this.#snapshotStartedMs = startMs;
    const { file, bytes, isVerified } = await this.#uploader.upload(place.own, place.directory);
    this.#archiver?.snapshotTaken();
    this.metrics.snapshots += 1;
    this.metrics.bytesWritten += bytes;
    this.metrics.lastSnapshot = file;
    this.metrics.lastSnapshotBytes = bytes;
    this.metrics.lastSnapshotSeconds = (clock.monotonicMs() - startMs) / 1000;
    logger.info(isVerified ? "created and verified a backup" : "created a backup", {
      path: location.store.describe(pathIn(place.directory, file.name)),
      revision: file.revision,
      "size-bytes": bytes,
      "took-ms": Math.round(clock.monotonicMs() - startMs),
    });
  }

  async #prune(place: Place): Promise<void> {
    const left = await this.#pruner.prune(place.own, place.directory, this.metrics.periodMs);
    if (left !== undefined) this.#reportRestorable(left);
  }

  #reportRestorable(chain: Chain): void {
    const { ranges } = coverageOf(chain);
    const [oldest, newest] = [ranges[0], ranges.at(-1)];
    this.metrics.restorable = oldest &&
      newest && { oldestMs: oldest.first.timeMs, continuousSinceMs: newest.first.timeMs };
  }
}
