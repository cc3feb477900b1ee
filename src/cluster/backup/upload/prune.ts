/**
 * Removes expired backups. It only ever touches the member's own timeline: the backups of other
 * clusters and of earlier incarnations are for an operator to remove.
 */
import { assert, codeOf, errorText } from "#base";
import type { ObjectStore } from "#io";
import {
  type BackupFile,
  type Chain,
  endOf,
  latestFilesOf,
  type LineageFile,
} from "../location/chain.ts";
import { joinChains, type MemberChain } from "../timelines/timeline.ts";
import { PRUNE_FAILURES_MAX, PRUNE_PAUSE_MS } from "../limits.ts";
import { outdatedLineageFiles } from "../location/lineage-files.ts";
import type { OwnDirectory } from "../timelines/own-directory.ts";
import { expiredFiles, type Now } from "./retention.ts";
import type { BackupParts, BackupSettings, BackupSource } from "../types.ts";

interface Parts extends Pick<BackupParts, "clock" | "logger"> {
  readonly source: Pick<BackupSource, "isRemovedMember">;
  readonly settings: Pick<BackupSettings, "retentionMs" | "retentionTiers" | "hasOneUploader">;
  readonly location: { store: Pick<ObjectStore, "describe" | "remove" | "removeUnfinished"> };
}

export class Pruner {
  readonly #parts: Parts;
  /** Former members whose interrupted uploads were removed. */
  readonly #cleaned = new Set<bigint>();
  /** When each snapshot was first listed, by its path, on the monotonic clock. */
  #listedMs = new Map<string, number>();
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #isFailing = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /**
   * Removes expired files. `directory` is this member's backup directory. Resolves with the files
   * that remain in the member's chain, or with undefined while pruning is paused.
   *
   * Rejects if listing fails or the location is closed. If a copy of the cluster wrote some of the
   * files, rejects with DirectoryLeft before removing anything.
   */
  async prune(
    owner: Pick<OwnDirectory, "read">,
    directory: string,
    periodMs: number,
  ): Promise<Chain | undefined> {
    const { source, clock } = this.#parts;
    const settings = { ...this.#parts.settings, periodMs };
    if (clock.monotonicMs() < this.#pausedUntilMs) return undefined;
    const isShared = settings.hasOneUploader === true;
    const isWanted = (id: bigint): boolean => isShared || source.isRemovedMember(id);
    const { found, chain } = await owner.read(directory, { isWanted });
    const chains = found.map((one) => one.chain);
    const now = this.#now(chains);
    const expired = expiredFiles(chains, settings, now);
    if (!isShared) {
      // Apply retention to this member's files alone, so that its directory is enough for a
      // restore.
      for (const file of [...chain.snapshots, ...chain.segments]) expired.delete(file);
      for (const file of expiredFiles([chain], settings, now)) expired.add(file);
    }
    const needed = [chain, joinChains(chains)].flatMap(latestFilesOf);
    assert(!needed.some((file) => expired.has(file)), "pruning must keep the latest state");
    const outdated = settings.retentionMs === Infinity ? [] : outdatedLineageFiles(chains);
    const removed = await this.#remove([...expired], outdated);
    if (settings.retentionMs === Infinity) this.#pause();
    else await this.#cleanFormerMembers(found);
    return {
      directory: chain.directory,
      snapshots: chain.snapshots.filter((file) => !removed.has(file)),
      segments: chain.segments.filter((file) => !removed.has(file)),
    };
  }

  #now(chains: readonly Chain[]): Now {
    const { clock } = this.#parts;
    const atMs = clock.monotonicMs();
    const paths = chains.flatMap(({ snapshots }) => snapshots.map(({ path }) => path));
    const listedMs = new Map(paths.map((path) => [path, this.#listedMs.get(path) ?? atMs]));
    this.#listedMs = listedMs;
    return { wallMs: clock.wallMs(), knownMs: ({ path }) => atMs - (listedMs.get(path) ?? atMs) };
  }

  /**
   * Removes the files, oldest first and each snapshot before the WAL that follows it, so that what
   * remains can always be restored.
   *
   * After several failures in a row, it skips a growing number of files between attempts. This
   * limits the requests to a location that forbids deletion, yet still gets past a run of protected
   * files.
   */
  async #remove(backups: BackupFile[], lineages: LineageFile[]): Promise<Set<BackupFile>> {
    const { location, logger } = this.#parts;
    const { store } = location;
    const files = [...backups, ...lineages].sort((a, b) => endOf(a) - endOf(b));
    const removed = new Set<BackupFile>();
    let failure: { readonly path: string; readonly error: string } | undefined;
    let failuresInRow = 0;
    for (
      let at = 0;
      at < files.length;
      at += 2 ** Math.max(0, failuresInRow - PRUNE_FAILURES_MAX)
    ) {
      const file = files[at] as BackupFile | LineageFile;
      try {
        await store.remove(file.path);
        if (file.kind !== "lineage") removed.add(file);
        failuresInRow = 0;
      } catch (error) {
        // A cancellation means that the member is stopping, so do not count it as a failed removal.
        if (codeOf(error) === "ECANCELED") throw error;
        failure ??= { path: store.describe(file.path), error: errorText(error) };
        failuresInRow += 1;
      }
    }
    if (failuresInRow >= PRUNE_FAILURES_MAX) this.#pause();
    if (failure !== undefined && !this.#isFailing) {
      logger.warn(
        "cannot remove an expired backup; it keeps using space. If the location forbids " +
          "deletion on purpose, set --backup-retention forever",
        failure,
      );
    }
    this.#isFailing = failure !== undefined;
    const [oldest] = removed;
    if (oldest !== undefined) {
      const fields = { count: removed.size, oldest: store.describe(oldest.path) };
      logger.info("removed old backups", fields);
    }
    return removed;
  }

  /** Pauses pruning. Where nothing can be removed, files pile up and each listing is expensive. */
  #pause(): void {
    this.#pausedUntilMs = this.#parts.clock.monotonicMs() + PRUNE_PAUSE_MS;
  }

  async #cleanFormerMembers(found: readonly MemberChain[]): Promise<void> {
    const { source, location, logger } = this.#parts;
    for (const { memberId, name, chain } of found.slice(1)) {
      if (!source.isRemovedMember(memberId) || this.#cleaned.has(memberId)) continue;
      this.#cleaned.add(memberId);
      await location.store.removeUnfinished(name).catch((error: unknown) => {
        const fields = { directory: chain.directory, error: errorText(error) };
        logger.warn("cannot remove the incomplete backups of a former member", fields);
      });
    }
  }
}
