/**
 * Plans all steps of an undo before anything is written, so that a compaction of the old revision
 * cannot leave the undo half done.
 */
import { badArgs, CliError } from "#cli";
import { isRefusal } from "#client";
import {
  type Cluster,
  type EarlierState,
  planUndo,
  type Position,
  type Spool,
  stateInHistory,
  type UndoStep,
} from "#undo";
import type { Context } from "../context.ts";
import type { Request } from "./request.ts";

export interface Job extends Request {
  readonly context: Context;
  readonly cluster: Cluster;
  readonly spool: Spool;
  /** The cluster's ID, incarnation and revision when the command started. */
  readonly start: Position;
}

export interface UndoPlan {
  readonly steps: Iterable<UndoStep>;
  readonly revision: number;
  /** Where the old values were read from, for display: for example, "the cluster's history". */
  readonly source: string;
  readonly keepAfter: number;
  /** When the revision being restored was backed up. Set only with --to-time. */
  readonly timeMs?: number | undefined;
}

/**
 * Plans the undo by reading the keys at `revision` from the running cluster. Returns undefined if
 * that revision is compacted before or during the read.
 */
export async function planFromHistory(job: Job, revision: number): Promise<UndoPlan | undefined> {
  try {
    const earlier = stateInHistory(job.cluster, job.span, revision);
    return await planFrom(job, earlier, "the cluster's history");
  } catch (error) {
    if (isRefusal(error, "Compacted")) return undefined;
    throw error;
  }
}

export async function planFrom(job: Job, earlier: EarlierState, source: string): Promise<UndoPlan> {
  const { revision } = earlier;
  const keepAfter = job.keepAfter ?? job.start.revision;
  if (keepAfter < revision && !earlier.isForeign) {
    throw badArgs(
      `--keep-after ${keepAfter} is before revision ${revision}, the one to go back to`,
    );
  }
  const onDeletesUnknown = (): void => {
    const { flags } = job.context;
    // A compaction has erased the record of recent deletes, so the undo may bring back keys that
    // other clients deleted while this command ran. Normally the user is warned and can cancel at
    // the prompt. With --yes there is no prompt, so fail instead.
    if (job.keepAfter === undefined && flags.on("yes") && !flags.on("dry-run")) {
      throw new CliError(
        `revision ${keepAfter} was compacted while this command ran, so keys that were deleted ` +
          "meanwhile would come back. Nothing was changed. Run it again, or accept that with " +
          `--keep-after ${keepAfter}`,
      );
    }
    job.context.err(
      `Warning: revision ${keepAfter} has been compacted. Keys that were written after it are ` +
        "kept, but keys that were deleted after it come back.\n",
    );
  };
  const steps = await job.spool.store(planUndo({ ...job, earlier, keepAfter, onDeletesUnknown }));
  return { steps, revision, source, keepAfter };
}
