/** Works out all steps of an undo before the first is made, so that a compaction cannot cut it short. */
import { badArgs, CliError } from "#cli";
import { isRefusal } from "#client";
import {
  type Cluster,
  type EarlierState,
  planUndo,
  type Position,
  positionOf,
  type Spool,
  stateInHistory,
  type Step,
} from "#undo";
import type { Context } from "../context.ts";
import type { Request } from "./request.ts";

export interface Job extends Request {
  readonly context: Context;
  readonly cluster: Cluster;
  readonly spool: Spool;
}

export interface Plan {
  readonly steps: Iterable<Step>;
  readonly revision: number;
  /** Where the earlier state came from, in words. */
  readonly source: string;
  readonly keepAfter: number;
  /** The cluster's position when the command started. */
  readonly start: Position;
}

export async function prepare(job: Job): Promise<Plan> {
  try {
    const start = await positionOf(job.cluster, job.span);
    checkReached("keep-after", job.keepAfter ?? 0, start);
    const revision = job.revision ?? 0;
    checkReached("to-revision", revision, start);
    const plan = await planFromHistory(job, start, revision);
    if (plan !== undefined) return plan;
    throw new CliError(
      `revision ${revision} has been compacted, and nothing was changed; give --from with a ` +
        "backup location or a snapshot file",
    );
  } catch (error) {
    if (!isRefusal(error, "PermissionDenied")) throw error;
    throw new CliError(
      `${(error as Error).message}: undo must read every key under the prefix; give a prefix ` +
        "that your roles cover",
    );
  }
}

function checkReached(flag: string, revision: number, start: Position): void {
  if (revision <= start.revision) return;
  throw new CliError(
    `--${flag} ${revision} is in the future: the cluster is at revision ${start.revision}`,
  );
}

/** Undefined if the revision is compacted, or becomes so while it is read. */
async function planFromHistory(
  job: Job,
  start: Position,
  revision: number,
): Promise<Plan | undefined> {
  try {
    const earlier = stateInHistory(job.cluster, job.span, revision);
    return await planFrom(job, start, earlier, "the cluster's history");
  } catch (error) {
    if (isRefusal(error, "Compacted")) return undefined;
    throw error;
  }
}

async function planFrom(
  job: Job,
  start: Position,
  earlier: EarlierState,
  source: string,
): Promise<Plan> {
  const { revision } = earlier;
  const keepAfter = job.keepAfter ?? start.revision;
  if (keepAfter < revision && !earlier.isForeign) {
    throw badArgs(
      `--keep-after ${keepAfter} is before revision ${revision}, the one to go back to`,
    );
  }
  const onDeletesUnknown = (): void =>
    job.context.err(
      `Warning: revision ${keepAfter} has been compacted. Keys that were written after it are ` +
        "kept, but keys that were deleted after it come back.\n",
    );
  const steps = await job.spool.store(planUndo({ ...job, earlier, keepAfter, onDeletesUnknown }));
  return { steps, revision, source, keepAfter, start };
}
