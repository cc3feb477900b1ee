/**
 * Scheduled backups of one member: takes a snapshot of the store every period, archives
 * the WAL in between, and removes expired files. Each member writes to its own directory. With
 * `hasOneUploader`, it does so only while no other member does (takeover.ts).
 *
 * This class does the work. archive-state.ts and snapshot-state.ts decide when.
 *
 * Backups only read from the member, which never waits for them. A failed backup is logged, counted
 * in the metrics and retried; it does not affect the member.
 */
import { codeOf, errorText } from "#base";
import type { Timer } from "#io";
import { ARCHIVE_START, type ArchiveEvent, nextArchiveState, stallOf } from "./archive-state.ts";
import type { Chain } from "../location/chain.ts";
import { ChainCheck } from "./chain-check.ts";
import { coverageOf } from "../location/coverage.ts";
import { memberIdOf } from "../format/directory-names.ts";
import { encryptionHold, EncryptionMemory } from "./encryption-hold.ts";
import { BackupStopped, MemberQuarantined } from "../errors.ts";
import { FileSizes } from "./file-sizes.ts";
import { endsEncrypted, listForeignBackups } from "./foreign-backups.ts";
import { CLOSE_MS, collectMsFor } from "../limits.ts";
import { listIncarnations } from "../restore/locate.ts";
import { pathIn } from "../location/location.ts";
import { LogArchiver } from "./log-archiver.ts";
import { writeAncestorsMarker, writeMarker } from "../location/marker-files.ts";
import { OwnDirectory } from "../timelines/own-directory.ts";
import { Pruner } from "./prune.ts";
import { SnapshotMismatch } from "../format/snapshot-file.ts";
import { snapshotPeriodMs } from "./snapshot-period.ts";
import {
  nextSnapshotState,
  retryDelayMs,
  SNAPSHOT_START,
  type SnapshotEvent,
} from "./snapshot-state.ts";
import { SnapshotUploader } from "./snapshot-upload.ts";
import { LogMarks } from "./log-marks.ts";
import type { BackupMetrics, BackupParts } from "../types.ts";
import { UploadRole } from "./upload-role.ts";

/**
 * How often to look for encrypted files in the location, while it is unknown whether another member
 * encrypts its backups.
 */
const RELIST_MS = 60_000;

/**
 * The member's backup directory and the state that belongs to it. The whole object is replaced when
 * the member switches directories.
 */
interface Place {
  readonly own: OwnDirectory;
  readonly directory: string;
  /** Undefined if this member always uploads. */
  readonly role: UploadRole | undefined;
  readonly check: ChainCheck;
  /** Undefined while the member is not uploading, or when the archiver must be recreated. */
  archiver?: LogArchiver | undefined;
  /** The relations for which marker files have been written to the directory, as JSON. */
  marked?: string | undefined;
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
    cutFiles: [],
    hold: undefined,
    timelineConflict: undefined,
  };
  readonly #parts: BackupParts;
  readonly #uploader: SnapshotUploader;
  readonly #pruner: Pruner;
  readonly #sizes: FileSizes;
  readonly #logMarks: LogMarks;
  readonly #collector: Timer;
  /** Undefined until the member has published its attributes, and so knows its incarnation. */
  #own: OwnDirectory | undefined;
  #place: Place | undefined;
  #lock: { release(): Promise<void> } | undefined;
  #hasWarnedOfPlain = false;
  /** For each job, whether it last failed because the member was quarantined. */
  readonly #metQuarantine = { archive: false, snapshot: false };
  readonly #encryption: EncryptionMemory;
  /** The last result of `#othersEncrypt`. */
  #listed: { readonly atMs: number; readonly isEncrypted: boolean } | undefined;
  /** The state of WAL archiving. Only `#archiveEvent` changes it. */
  #archive = ARCHIVE_START;
  /** The state of snapshot scheduling. Only `#snapshotEvent` changes it. */
  #snapshots = SNAPSHOT_START;
  #snapshotTimer: Timer | undefined;
  /** The promises of the latest log poll and the latest snapshot. They may have settled already. */
  #collecting: Promise<void> | undefined;
  #snapshotting: Promise<void> | undefined;

  constructor(parts: BackupParts) {
    this.#parts = parts;
    this.#uploader = new SnapshotUploader(parts);
    this.metrics.periodMs = snapshotPeriodMs(parts.settings, this.#storeBytes);
    this.#pruner = new Pruner(parts);
    this.#sizes = new FileSizes(parts);
    this.#encryption = new EncryptionMemory(parts.holdFile);
    this.#logMarks = new LogMarks(parts.settings.logPeriodMs);
    const collectMs = collectMsFor(parts.settings.logPeriodMs);
    this.#collector = parts.timers.every(collectMs, () => this.#tick());
    void parts.source.published.then((isPublished) => {
      if (isPublished) this.#own = new OwnDirectory(parts, this.metrics);
      this.#tick();
    });
  }

  /** Resolves when no snapshot or archiving is in progress. For tests. */
  async idle(): Promise<void> {
    do await Promise.all([this.#collecting, this.#snapshotting]);
    while (this.#archive.kind === "collecting" || this.#isSnapshotting);
  }

  /** Waits up to CLOSE_MS to complete the open WAL file, and abandons any other work. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#archiveEvent({ kind: "closing" });
    this.#snapshotEvent({ kind: "close" });
    this.#collector.cancel();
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
    this.#archiveEvent({ kind: "closed" });
    await this.#parts.location.close();
    await this.#unlock();
  }

  /**
   * Archives the remaining entries at shutdown. It hangs if the backup location does, so `close`
   * races it against a timeout.
   */
  async #archiveRest(): Promise<undefined> {
    await this.#collecting;
    // Skip this if archiving is already failing. That failure has been logged.
    if (this.#archive.error !== undefined) return;
    await this.#place?.archiver?.collect();
    await this.#place?.archiver?.finish();
    await this.#sizes.save();
  }

  get #storeBytes(): number {
    return this.#parts.source.status().dbSizeInUseBytes;
  }

  get #isClosed(): boolean {
    return this.#snapshots.phase.kind === "closed";
  }

  get #isSnapshotting(): boolean {
    return this.#snapshots.phase.kind === "running";
  }

  #tick(): void {
    if (this.#isClosed) return;
    const { clock, source, settings } = this.#parts;
    this.metrics.periodMs = snapshotPeriodMs(settings, this.#storeBytes);
    this.#place?.role?.tick();
    const nowMs = clock.monotonicMs();
    if (source.isQuarantined) this.#logMarks.clear();
    else if (this.#own !== undefined) {
      const { applied, revision } = source.position;
      const lineage = source.lineageRecorder.current;
      const mark = { ...applied, revision, lineage, timeMs: clock.wallMs(), atMs: nowMs };
      this.#logMarks.record(mark, this.metrics.archivedIndex);
    }
    const error = this.#archive.error ?? this.#snapshots.failure?.error;
    this.metrics.problem = error ?? stallOf(this.#archive, nowMs) ?? this.#place?.check.damage;
    const failed = this.#archive.error === undefined ? "snapshot" : "archive";
    this.metrics.wasQuarantined = error !== undefined && this.#metQuarantine[failed];
    this.#archiveEvent({ kind: "tick" });
  }

  /**
   * Applies an event to the archive state machine, and starts a poll if the new state requires one.
   */
  #archiveEvent(event: ArchiveEvent): void {
    const { clock, logger, settings } = this.#parts;
    const before = this.#archive;
    this.#archive = nextArchiveState(before, event, clock.monotonicMs());
    const { kind, error } = this.#archive;
    if (before.error !== undefined && error === undefined) logger.info("WAL archiving resumed");
    if (before.error === undefined && error !== undefined) {
      const { location } = settings;
      logger.error("cannot archive the WAL; retrying every 15 s", { location, error });
    }
    if (kind !== "collecting" || before.kind === "collecting") return;
    this.#collecting = this.#collect()
      .catch((thrown: unknown) => this.#collectFailed(thrown))
      .then((outcome) => this.#archiveEvent(outcome));
  }

  async #collect(): Promise<ArchiveEvent> {
    if (this.#parts.source.isQuarantined) throw new MemberQuarantined();
    const place = await this.#updatePlace();
    if (place === undefined) return { kind: "skipped" };
    if (await this.#isHeld()) {
      this.metrics.isUploading = false;
      this.#standBy();
      return { kind: "skipped" };
    }
    const { own, directory, role } = place;
    const listed = await role?.update(own, directory, this.#archive.error !== undefined);
    this.metrics.isUploading = role?.isUploading ?? true;
    if (this.metrics.isUploading) {
      if (place.archiver === undefined && this.#isSnapshotting) return { kind: "skipped" };
      place.archiver ??= await this.#begin(place, listed);
      await this.#markRelations(place);
      await place.archiver.collect();
      await this.#checkChain(place);
      await this.#sizes.save();
    } else {
      this.#standBy();
    }
    return { kind: "succeeded" };
  }

  /** Whether uploads are suspended because other members encrypt backups and this one does not. */
  async #isHeld(): Promise<boolean> {
    const { location, logger, peerEncryption } = this.#parts;
    if (location.encoding.isEncrypted) return false;
    const peers = peerEncryption();
    if (peers === undefined) return true;
    const wasEncrypted =
      (await this.#encryption.update(peers)) ||
      (peers.unknown.length > 0 && (await this.#othersEncrypt()));
    const hold = encryptionHold(peers, wasEncrypted);
    if (hold !== undefined && this.metrics.hold === undefined) {
      logger.error("writing no backups, since --backup-encrypt-to is not set", { reason: hold });
    }
    this.metrics.hold = hold;
    return hold !== undefined;
  }

  /**
   * Whether the newest backup of the other members is encrypted. If they have no backups, this
   * member's newest backup decides.
   */
  async #othersEncrypt(): Promise<boolean> {
    const { location, clock, source } = this.#parts;
    const nowMs = clock.monotonicMs();
    if (this.#listed === undefined || nowMs - this.#listed.atMs >= RELIST_MS) {
      const all = (await listIncarnations(location)).flatMap(({ chains }) => chains);
      const others = all.filter(({ directory }) => memberIdOf(directory) !== source.id);
      this.#listed = { atMs: nowMs, isEncrypted: endsEncrypted(others.length > 0 ? others : all) };
    }
    return this.#listed.isEncrypted;
  }

  #collectFailed(error: unknown): ArchiveEvent {
    if (error instanceof BackupStopped || this.#isClosed) return { kind: "skipped" };
    // The backup directory is gone, perhaps because its disk was replaced. Drop the archiver, so
    // that the next poll recreates both.
    if (codeOf(error) === "ENOENT" && this.#place !== undefined) this.#place.archiver = undefined;
    this.metrics.segmentFailures += 1;
    this.#metQuarantine.archive = error instanceof MemberQuarantined;
    return { kind: "failed", error: errorText(error) };
  }

  /** Stops uploading and drops the open WAL file, whose entries the uploading member archives. */
  #standBy(): void {
    this.#snapshotEvent({ kind: "standBy" });
    this.metrics.restorable = undefined;
    this.metrics.cutFiles = [];
    if (this.#place === undefined) return;
    this.#place.archiver = undefined;
    this.#place.check.damage = undefined;
  }

  /**
   * Writes the marker files that say which incarnations this fleet replaces or copies, whenever
   * that changes. It can change while the member runs: after a recovery without an agent, the fleet
   * learns only later whether it is a copy of another cluster.
   */
  async #markRelations(place: Place): Promise<void> {
    const { location, relations } = this.#parts;
    const markers = relations?.() ?? [];
    if (JSON.stringify(markers) === place.marked) return;
    for (const marker of markers) await writeMarker(location.store, place.directory, marker);
    place.marked = JSON.stringify(markers);
  }

  async #checkChain(place: Place): Promise<void> {
    const damaged = await place.check.run(place.own, place.directory);
    if (damaged === undefined) return;
    this.#reportRestorable(damaged);
    // Do not request another snapshot if one is running or will be retried. The chain is checked
    // again afterward.
    if (this.#isSnapshotting || this.#snapshots.failure !== undefined) return;
    this.#snapshotEvent({ kind: "gap" });
  }

  /** Starts archiving and schedules the first snapshot. */
  async #begin(place: Place, listed: Chain | undefined): Promise<LogArchiver> {
    const { own, directory } = place;
    const { clock, location, settings, logger } = this.#parts;
    const chain = listed ?? (await own.read(directory)).chain;
    await this.#makeDirectory(directory);
    // Remove any partial snapshot of a killed process now: the next snapshot may be hours away.
    const onRemoved = (path: string): void => logger.info("removed an incomplete backup", { path });
    await location.store.removeUnfinished(directory, onRemoved).catch((error: unknown) => {
      logger.warn("cannot remove incomplete backups; they keep using space", {
        error: errorText(error),
      });
    });
    await own.linkToEarlier(directory);
    await writeAncestorsMarker(location.store, directory, this.#parts.source.ancestors);
    place.marked = undefined;
    await this.#markRelations(place);
    this.#reportRestorable(chain);
    this.#checkEncryption([chain]);
    const archiver = new LogArchiver({
      ...this.#parts,
      own,
      directory,
      logMarks: this.#logMarks,
      isAbandoned: () => this.#archive.kind === "closed",
      periodMs: settings.logPeriodMs,
      budgetBytes: settings.budgetBytes,
      metrics: this.metrics,
      onStored: (path, bytes) => this.#sizes.record(path, bytes),
      onGap: () => this.#snapshotEvent({ kind: "gap" }),
    });
    const newest = chain.snapshots.at(-1);
    if (newest !== undefined) this.metrics.lastSnapshot = newest;
    const ageMs = newest === undefined ? Infinity : Math.max(0, clock.wallMs() - newest.timeMs);
    this.#snapshotEvent({ kind: "begin", ageMs });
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

  /**
   * Returns the state for the member's current backup directory, creating it if the member has
   * switched directories. Returns undefined if no directory can be used yet.
   */
  async #updatePlace(): Promise<Place | undefined> {
    const own = this.#own;
    const directory = await own?.update();
    if (own === undefined || directory === undefined) return undefined;
    if (directory === this.#place?.directory) return this.#place;
    // Wait until the snapshot that is being written to the former directory has been canceled.
    if (this.#isSnapshotting) return undefined;
    const parts = this.#parts;
    const { metrics } = this;
    this.#standBy();
    metrics.lastSnapshot = undefined;
    metrics.archivedIndex = 0;
    await this.#unlock();
    this.#checkEncryption(await listForeignBackups(parts, directory));
    const role = parts.settings.hasOneUploader
      ? new UploadRole(parts, metrics, () => this.#isSnapshotting)
      : undefined;
    role?.tick();
    this.#place = { own, directory, role, check: new ChainCheck(parts, metrics, this.#sizes) };
    return this.#place;
  }

  /** Warns once if the newest backup is encrypted but this member will write unencrypted files. */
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

  /**
   * Applies an event to the snapshot state machine, then sets the timer or starts a snapshot as the
   * new state requires.
   */
  #snapshotEvent(event: SnapshotEvent): void {
    const { settings, timers, clock } = this.#parts;
    const nowMs = clock.monotonicMs();
    const logBytes = this.#place?.archiver?.bytesSinceSnapshot ?? 0;
    const sizes = () => ({ logBytes, storeBytes: this.#storeBytes });
    const before = this.#snapshots.phase;
    this.#snapshots = nextSnapshotState(this.#snapshots, event, { settings, nowMs, sizes });
    const { phase } = this.#snapshots;
    if (phase === before) return;
    this.#snapshotTimer?.cancel();
    if ("atMs" in phase) {
      const delayMs = Math.max(0, phase.atMs - nowMs);
      this.#snapshotTimer = timers.after(delayMs, () => this.#snapshotEvent({ kind: "timer" }));
    } else if (phase.kind === "running" && before.kind !== "running") {
      // `#place` is set, because snapshots start only after `#begin`, which requires it.
      this.#snapshotting = this.#snapshot(this.#place as Place);
    }
  }

  /** Prunes expired files and takes one snapshot. Never rejects. */
  async #snapshot(place: Place): Promise<void> {
    const { settings, logger, location } = this.#parts;
    try {
      place.own.require(place.directory);
      // Recreate the directory, in case the backup disk was replaced by an empty one.
      await this.#makeDirectory(place.directory);
      // Prune first: the new snapshot may need the space of expired files.
      await this.#prune(place);
      await this.#takeSnapshot(place);
      this.#snapshotEvent({ kind: "stored" });
      await this.#prune(place);
    } catch (error) {
      if (error instanceof BackupStopped || this.#isClosed) return;
      this.#snapshotEvent({ kind: "failed", error: errorText(error) });
      this.metrics.snapshotFailures += 1;
      this.#metQuarantine.snapshot = error instanceof MemberQuarantined;
      if (error instanceof SnapshotMismatch) this.metrics.snapshotMismatches += 1;
      logger.error("cannot back up the store", {
        directory: location.store.describe(place.directory),
        error: errorText(error),
        "next-attempt-ms": retryDelayMs(this.#snapshots, settings),
      });
    } finally {
      this.#snapshotEvent({ kind: "ended" });
    }
  }

  async #takeSnapshot(place: Place): Promise<void> {
    const { location, clock, logger } = this.#parts;
    const startMs = clock.monotonicMs();
    this.#snapshotEvent({ kind: "uploading" });
    const { file, bytes, isVerified } = await this.#uploader.upload(place.own, place.directory);
    this.#sizes.record(pathIn(place.directory, file.name), bytes);
    place.archiver?.snapshotTaken();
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
