/**
 * From the backups at a location to the data directory of a member of a new cluster.
 *
 * Clients of the old cluster may have seen revisions that no backup knows of. So unless the caller
 * says otherwise the new cluster begins beyond any of them, and everything before counts as
 * compacted: a watch that goes on where it was is told so, and never misses a change unknowingly.
 */
import type { RestoredMember, RestoreOptions } from "../datadir/index.ts";
import { checkRestorePlace, RESTORE_SCRATCH, restoreSnapshot } from "../datadir/index.ts";
import type { RestorePlan, RestoreTarget } from "./chain.ts";
import { SAFE_BUMP } from "./limits.ts";
import { locatePlan } from "./locate.ts";
import { type Materialized, materialize } from "./materialize.ts";

const ATTEMPTS_MAX = 3;

export interface RestoreBackupsOptions
  extends Omit<RestoreOptions, "snapshotPath" | "skipHashCheck" | "revisionBump"> {
  readonly location: string;
  readonly target: RestoreTarget;
  /** Undefined = a safe one. */
  readonly revisionBump: number | undefined;
  readonly skipDigests?: boolean;
  readonly onPlan: (plan: RestorePlan) => void;
  readonly onState: (state: Materialized & { readonly revisionBump: number }) => void;
}

/**
 * Rejects as locatePlan, materialize and restoreSnapshot do; then nothing is left behind. Needs
 * room for two more stores in the data directory while it works: what is above may be closed to
 * the service's user.
 */
export async function restoreBackups(options: RestoreBackupsOptions): Promise<RestoredMember> {
  const { disk, location, target } = options;
  for (let attempt = 1; ; attempt += 1) {
    const plan = await locatePlan(disk, location, target);
    await checkRestorePlace(options);
    options.onPlan(plan);
    try {
      return await restorePlan(options, plan);
    } catch (error) {
      // A member that still runs may have expired the snapshot, which it does before its WAL files.
      const isMissing = (error as { readonly code?: string }).code === "ENOENT";
      if (!isMissing || attempt === ATTEMPTS_MAX) throw error;
      if (await disk.exists(`${plan.directory}/${plan.image.name}`)) throw error;
    }
  }
}

async function restorePlan(
  options: RestoreBackupsOptions,
  plan: RestorePlan,
): Promise<RestoredMember> {
  const { disk, dataDirectory } = options;
  const scratch = `${dataDirectory}/${RESTORE_SCRATCH}`;
  try {
    const made = await materialize({ ...options, plan, scratch });
    const missed = plan.newestRevision - made.revision;
    const revisionBump = options.revisionBump ?? missed + SAFE_BUMP;
    options.onState({ ...made, revisionBump });
    const source = { snapshotPath: made.path, skipHashCheck: false, revisionBump };
    return await restoreSnapshot({ ...options, ...source });
  } finally {
    if (await disk.exists(scratch)) await disk.remove(scratch);
  }
}
