/**
 * Restores the backups in a location into the data directory of a member of a new cluster.
 *
 * Clients of the old cluster may have seen revisions that no backup has. So by default the new
 * cluster starts at a much higher revision and marks all earlier ones as compacted: a resumed watch
 * gets a compaction error instead of silently missing changes.
 */
import type { Backend } from "#backend";
import { assert, codeOf } from "#base";
import { pathsOf, type RestoredMember, type RestoreOptions } from "#datadir";
import { checkRestorePlace, restoreSnapshot } from "#datadir";
import type { Logger } from "#io";
import type { Lineage, Permit } from "#lineage";
import type { RestorePlan, RestoreTarget, SnapshotFile } from "../location/chain.ts";
import { timelineNameOf, readTimelineName } from "../format/directory-names.ts";
import { SAFE_BUMP } from "../limits.ts";
import { locatePlan } from "./locate.ts";
import type { BackupLocation } from "../location/location.ts";
import { fetchSnapshot, type Replayed, replaySegments } from "./materialize.ts";
import { type LeftOut, permitToRestore, relatedTo } from "./restore-permit.ts";
import type { BackupTimeline } from "../timelines/succession.ts";

const ATTEMPTS_MAX = 3;

export interface RestoreBackupsOptions
  extends Omit<
    RestoreOptions,
    "snapshotPath" | "skipHashCheck" | "revisionBump" | "replay" | "permit"
  > {
  readonly location: BackupLocation;
  readonly target: RestoreTarget;
  /**
   * Added to the restored revision. By default, the new cluster starts SAFE_BUMP above the highest
   * revision in the backups.
   */
  readonly revisionBump: number | undefined;
  readonly skipDigests?: boolean;
  /** The backups in another location of the same cluster. */
  readonly elsewhere?: readonly BackupTimeline[];
  /**
   * Called for each timeline that has writes which the restored state lacks. The new cluster
   * records those writes as discarded.
   */
  readonly onLeftOut?: (backups: LeftOut) => void;
  readonly onPlan: (plan: RestorePlan) => void;
  readonly onState: (state: Replayed & { readonly revisionBump: number }) => void;
}

/**
 * Restores `options.target` into a new data directory. On failure it leaves nothing behind, and
 * rejects with the error of locatePlan, materialize or restoreSnapshot.
 *
 * The data directory needs space for a temporary copy of the snapshot. The copy is made there
 * because the service's user may not be allowed to write to the parent directory.
 */
export async function restoreBackups(options: RestoreBackupsOptions): Promise<RestoredMember> {
  const { location, target } = options;
  for (let attempt = 1; ; attempt += 1) {
    await checkRestorePlace(options);
    const plan = await locatePlan(location, target);
    options.onPlan(plan);
    try {
      return await restorePlan(options, plan);
    } catch (error) {
      // A running member may have pruned the planned files during the restore. Pruning removes the
      // snapshot first, so plan again if the snapshot is gone.
      if (codeOf(error) !== "ENOENT" || attempt === ATTEMPTS_MAX) throw error;
      if (await isListed(location, plan.snapshot)) throw error;
    }
  }
}

/** The callbacks of `restoreBackups` that log its progress, and the `revisionBump` option. */
export function loggedRestore(
  logger: Pick<Logger, "info" | "warn">,
  givenBump: number | undefined,
): Pick<RestoreBackupsOptions, "revisionBump" | "onPlan" | "onState" | "onLeftOut"> {
  return {
    revisionBump: givenBump,
    onLeftOut: ({ name, revision, writes }) =>
      logger.warn("discarding writes that the chosen state lacks; their backups are kept", {
        backups: `${name}-*`,
        writes,
        "up-to-revision": revision,
      }),
    onPlan: ({ directory, snapshot, segments, lost, shortfall }) => {
      const last = segments.at(-1) ?? snapshot;
      if (lost !== undefined) logger.warn("restoring an earlier state", { reason: lost });
      if (shortfall !== undefined) logger.warn("restoring an earlier state", { reason: shortfall });
      logger.info("restoring from backups", {
        directory,
        snapshot: snapshot.name,
        "log-files": segments.length,
        "last-file": last.name,
        "state-time": new Date(last.timeMs).toISOString(),
      });
    },
    onState: ({ revision, entries, digestsCompared, revisionBump }) => {
      logger.info("replayed backups", {
        revision,
        "entries-applied": entries,
        "digests-compared": digestsCompared,
      });
      if (givenBump !== undefined) return;
      logger.info("bumping the revision so that clients never see a revision reused", {
        "bump-revision": revisionBump,
        "mark-compacted": true,
      });
    },
  };
}

async function isListed({ store }: BackupLocation, { path, name }: SnapshotFile): Promise<boolean> {
  const directory = path.slice(0, Math.max(0, path.lastIndexOf("/")));
  return (await store.list(directory)).objects.some((object) => object.name === name);
}

async function restorePlan(
  options: RestoreBackupsOptions,
  plan: Awaited<ReturnType<typeof locatePlan>>,
): Promise<RestoredMember> {
  const { disk, dataDirectory, target } = options;
  const scratch = pathsOf(dataDirectory).restoreScratch;
  const steps = { ...options, plan, scratch };
  const revision = target.revision ?? (plan.segments.at(-1) ?? plan.snapshot).revision;
  const revisionBump = options.revisionBump ?? plan.newestRevision - revision + SAFE_BUMP;
  const replay = async (backend: Backend): Promise<number> => {
    const replayed = await replaySegments(steps, backend);
    assert(replayed.revision === revision, "the replay checks the revision that it ends at");
    options.onState({ ...replayed, revisionBump });
    return revision;
  };
  const permit = (restored: Lineage): Permit => {
    const isChosen = (target.incarnation ?? target.revision ?? target.timeMs) !== undefined;
    const inSight = [...plan.timelines, ...relatedTo(restored, options.elsewhere ?? [])];
    const allowed = permitToRestore(restored, inSight, isChosen);
    for (const backups of allowed.leftOut) options.onLeftOut?.(backups);
    return allowed.permit;
  };
  try {
    const parent = readTimelineName(timelineNameOf(plan.directory)).incarnation;
    const verified = {
      ...(await fetchSnapshot(steps)),
      skipHashCheck: true,
      revisionBump,
      parent,
      permit,
    };
    if (plan.segments.length > 0) return await restoreSnapshot({ ...options, ...verified, replay });
    options.onState({ revision, entries: 0, digestsCompared: 0, revisionBump });
    return await restoreSnapshot({ ...options, ...verified });
  } finally {
    if (await disk.exists(scratch)) await disk.remove(scratch);
  }
}
