/**
 * Tracks whether this member uploads backups or stands by. It lists the backup location, and
 * takeover.ts decides from the listing. While another member uploads, it reports that member's
 * progress in the metrics.
 */
import { errorText } from "#base";
import {
  type Chain,
  compareSnapshots,
  endOf,
  newestFileOf,
  type SnapshotFile,
} from "../location/chain.ts";
import { joinChains, type MemberChain, readTimeline } from "../timelines/timeline.ts";
import { listedAfter } from "../limits.ts";
import type { OwnDirectory } from "../timelines/own-directory.ts";
import { type DirectoryEnd, type LocationView, type TakeoverFacts, Takeover } from "./takeover.ts";
import type { BackupMetrics, BackupParts } from "../types.ts";

export class UploadRole {
  readonly #parts: BackupParts;
  readonly #metrics: BackupMetrics;
  readonly #isSnapshotting: () => boolean;
  readonly #takeover: Takeover;
  #snapshot: SnapshotFile | undefined;
  #isListDue = true;
  #hasListed = false;

  constructor(parts: BackupParts, metrics: BackupMetrics, isSnapshotting: () => boolean) {
    this.#parts = parts;
    this.#metrics = metrics;
    this.#isSnapshotting = isSnapshotting;
    this.#takeover = new Takeover(parts.source.id, {
      logPeriodMs: parts.settings.logPeriodMs,
      get periodMs() {
        return metrics.periodMs;
      },
    });
  }

  get isUploading(): boolean {
    return this.#takeover.isUploading;
  }

  /** Checks whether a listing is due. Call it at every tick, even while backups fail. */
  tick(): void {
    this.#isListDue = this.#takeover.tick(this.#situation());
  }

  /**
   * Updates `isUploading` when a listing is due, or when backups have just failed, since another
   * member may have taken over. `directory` is this member's backup directory.
   *
   * Resolves with the whole chain if a full listing was made. Rejects if a standby member cannot
   * list the location, or with DirectoryLeft if the member must switch directories.
   */
  async update(
    own: OwnDirectory,
    directory: string,
    hasFailed: boolean,
  ): Promise<Chain | undefined> {
    if (!this.#isListDue && !hasFailed) return undefined;
    const { location, source, logger } = this.#parts;
    const wasUploading = this.isUploading;
    const isFirst = !this.#hasListed;
    let found = isFirst ? undefined : await this.#listRecent(directory);
    let whole: Chain | undefined;
    // List all files before taking over. Names sort by the uploader's clock, so a listing of only
    // the recent names may miss files.
    if (
      found === undefined ||
      this.#takeover.wouldTakeOver(this.#viewOf(found), this.#situation())
    ) {
      found = await readTimeline(location.store, directory);
      whole = joinChains(found.map(({ chain }) => chain));
      this.#snapshot = undefined;
    }
    // Check the files against this member's log first, so that a copy of the cluster is not
    // mistaken for the uploading member.
    await own.compare(directory, found);
    this.#takeover.decide(this.#viewOf(found), this.#situation());
    this.#hasListed = true;
    if (!this.isUploading) this.#report(found);
    if (this.isUploading && !wasUploading && !isFirst) {
      logger.info("taking over backups: no other member keeps them up to date", {
        "archived-index": this.#metrics.archivedIndex,
        "applied-index": source.position.applied.index,
      });
    } else if (!this.isUploading && (wasUploading || isFirst)) {
      logger.info("another member uploads the backups; standing by");
    }
    return whole;
  }

  /**
   * Lists the current members' backup files from the newest snapshot on. In a bucket, this usually
   * takes one request per member.
   */
  async #listRecent(directory: string): Promise<MemberChain[]> {
    const { location, source, logger } = this.#parts;
    const after = listedAfter(this.#snapshot?.timeMs ?? 0);
    const isCurrent = (id: bigint): boolean => !source.isRemovedMember(id);
    try {
      return await readTimeline(location.store, directory, isCurrent, after);
    } catch (error) {
      if (!this.isUploading) throw error;
      // Keep uploading. If the location is down, the uploads report it.
      logger.debug("cannot check for other uploaders", { error: errorText(error) });
      return [];
    }
  }

  /** Summarizes a listing for takeover.ts, and updates `#snapshot` to the newest snapshot. */
  #viewOf(found: readonly MemberChain[]): LocationView {
    const ends = new Map<bigint, DirectoryEnd>();
    for (const { memberId, chain } of found) {
      const file = newestFileOf(chain);
      if (file !== undefined) ends.set(memberId, { index: endOf(file), name: file.name });
    }
    const snapshots = [this.#snapshot, ...found.map(({ chain }) => chain.snapshots.at(-1))];
    const newest = snapshots
      .filter((file) => file !== undefined)
      .sort(compareSnapshots)
      .at(-1);
    this.#snapshot = newest;
    const nowMs = this.#parts.clock.wallMs();
    return { ends, snapshot: newest && { name: newest.name, ageMs: nowMs - newest.timeMs } };
  }

  /**
   * Updates the metrics from all members' files, so that backup alerts also work on a member that
   * is not uploading.
   */
  #report(found: readonly MemberChain[]): void {
    const metrics = this.#metrics;
    metrics.lastSnapshot = this.#snapshot;
    const file = newestFileOf(joinChains(found.map(({ chain }) => chain)));
    if (file === undefined || endOf(file) < metrics.archivedIndex) return;
    metrics.archivedIndex = endOf(file);
    metrics.archivedTimeMs = file.timeMs;
  }

  #situation(): TakeoverFacts {
    const { source, clock } = this.#parts;
    return {
      nowMs: clock.monotonicMs(),
      appliedIndex: source.position.applied.index,
      members: source.members().map(({ id }) => id),
      isSnapshotting: this.#isSnapshotting(),
      hasEntry: (index) => source.appliedLog.term(index) !== undefined,
    };
  }
}
