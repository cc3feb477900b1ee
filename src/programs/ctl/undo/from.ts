/**
 * `undo --from`: finds the earlier state in backups or a snapshot, and checks that it came from
 * this cluster.
 */
import { badArgs, CliError } from "#cli";
import { ForeignState, isInSpan, replayWrites } from "#undo";
import {
  type Backups,
  type BackupTarget,
  isFile,
  readTarget,
  type StoredState,
  withBackups,
  withSnapshotState,
} from "#utl/stored-state";
import { type Job, type UndoPlan, planFrom, planFromHistory } from "./plan.ts";

type Target = BackupTarget["target"];

export async function planFromStored(job: Job): Promise<UndoPlan> {
  const { context } = job;
  const { location, target } = readTarget(context.flags) as BackupTarget;
  if (!isFile(location)) {
    return await withBackups(context, location, (backups) => planFromBackups(job, backups, target));
  }
  if (target.timeMs !== undefined || target.incarnation !== undefined) {
    throw badArgs(
      `${location} is a snapshot file, which holds no times and one incarnation: --to-time and ` +
        "--incarnation need a location of scheduled backups",
    );
  }
  return await withSnapshotState(context, location, target.revision, (state) =>
    planFromState(job, state, `the snapshot ${location}`),
  );
}

async function planFromBackups(job: Job, backups: Backups, given: Target): Promise<UndoPlan> {
  if (given.timeMs === undefined && given.revision === undefined) {
    throw badArgs(
      `${backups.name} is not a snapshot file; with scheduled backups, ` +
        "undo needs --to-revision or --to-time",
    );
  }
  const all = await backups.timelines();
  const own = all.find((one) => one.incarnation === job.start.incarnation)?.incarnation;
  const incarnation = given.incarnation ?? (job.allowsOtherCluster ? undefined : own);
  const target = incarnation === undefined ? given : { ...given, incarnation };
  const chosen = all.filter(
    (one) => incarnation === undefined || one.incarnation === incarnation || one.id === incarnation,
  );
  const isOwn = incarnation !== undefined && own !== undefined && chosen[0]?.incarnation === own;
  // After a fork, each timeline uses the same revision numbers for different writes, so a revision
  // number alone may not identify one state.
  const hasForked = chosen.some((one) => one.id !== one.incarnation);
  const isUndecided = hasForked && chosen.length > 1;
  const end = isUndecided ? undefined : chosen.at(-1)?.last;
  if (end !== undefined && (target.timeMs ?? 0) > end.timeMs) {
    throw new CliError(
      `the backups in ${backups.name} end at ${new Date(end.timeMs).toISOString()}, before ` +
        "--to-time, so they may lack writes that should stay; wait for the next " +
        `--backup-log-period, or give --to-revision ${end.revision} to go back to their end`,
    );
  }
  try {
    const { revision, timeMs } =
      target.revision === undefined
        ? await backups.resolve(target)
        : { revision: target.revision, timeMs: undefined };
    const isUnique = !hasForked || (timeMs === undefined && given.incarnation === undefined);
    const mayBeInHistory = isOwn && isUnique && revision <= job.start.revision;
    const plan =
      (mayBeInHistory ? await planFromHistory(job, revision) : undefined) ??
      (await backups.withState(target, (state) =>
        planFromState(job, state, `the backups in ${backups.name}`),
      ));
    return { ...plan, timeMs };
  } catch (error) {
    const others = [...new Set(all.map((one) => one.incarnation))].filter((id) => id !== own);
    if (!isOwn || isUndecided || others.length === 0 || (error as Error).name !== "BackupRefused")
      throw error;
    throw new CliError(
      `${(error as Error).message}\nOnly this cluster's incarnation was searched. For another ` +
        `(${others.join(", ")}), give --incarnation and --allow-other-cluster`,
    );
  }
}

async function planFromState(job: Job, state: StoredState, source: string): Promise<UndoPlan> {
  const { span, spool, allowsOtherCluster: isForeign } = job;
  try {
    if (!isForeign) await checkOrigin(job, state);
    const pairs = await replayWrites(
      state.writes((key) => isInSpan(span, key)),
      spool,
    );
    return await planFrom(job, { revision: state.revision, isForeign, pairs: () => pairs }, source);
  } catch (error) {
    if (!(error instanceof ForeignState)) throw error;
    throw new CliError(
      `${source}: taken from another cluster, or before this one was wiped or restored ` +
        `(${error.message}). Nothing was changed. To use it anyway, give --allow-other-cluster`,
    );
  }
}

/**
 * Throws ForeignState unless the backup or snapshot came from this cluster. It compares their
 * incarnation IDs. etcd has no such ID, so there it looks for a member ID in common. That is weaker
 * evidence, so `planUndo` makes further checks.
 */
async function checkOrigin({ start, cluster }: Job, state: StoredState): Promise<void> {
  if (state.incarnation !== undefined && start.incarnation !== undefined) {
    if (state.incarnation !== start.incarnation) {
      const ids = `${state.incarnation}, and the cluster's is ${start.incarnation}`;
      throw new ForeignState(`its incarnation is ${ids}`);
    }
  } else {
    const { members } = await cluster.client.cluster.memberList(cluster.options);
    if (!members.some(({ id }) => state.memberIds.includes(id))) {
      throw new ForeignState("it has no member in common with the cluster");
    }
  }
  if (state.revision > start.revision) {
    throw new ForeignState(
      `its revision is ${state.revision}, and the cluster's ${start.revision}`,
    );
  }
}
