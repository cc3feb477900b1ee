/** `undo`: puts the keys under a prefix back as they were, on the running cluster. */
import { CliError, type CliIo, Exit, exitCodeOfSignal } from "#cli";
import { isRefusal } from "#client";
import { checkSameTimeline, positionOf, Spool, Tally, UndoWriter } from "#undo";
import type { Command } from "../command.ts";
import { connectionWords } from "../connection-words.ts";
import { type Job, type UndoPlan, planFromHistory } from "./plan.ts";
import { Report } from "./report.ts";
import { readRequest, UNDO_FLAGS } from "./request.ts";

export const undo: Command = {
  usage: "<prefix> --to-revision <revision> | --to-time <time> [--from <location>] [options]",
  description:
    "Shows what it would create, change and delete, and asks for confirmation. It then writes\n" +
    "guarded transactions, so watchers see the changes, and a key that is written meanwhile is\n" +
    "kept and reported.\n" +
    `Exits with ${Exit.PARTIAL} if a key was not restored because of such a write, a missing\n` +
    "permission, its size or a quota.",
  examples: [
    {
      line: "etcdctl undo /app/ --to-revision 300450 --dry-run",
      says: "list what differs from revision 300450",
    },
    {
      line: "etcdctl undo /app/ --to-revision 300450 --only-deleted",
      says: "bring back the keys that were deleted since",
    },
    {
      line: "etcdctl undo /app/ --to-revision 300450 --keep-after 300451",
      says: "undo revision 300451, and keep all later writes",
    },
    {
      line: "etcdctl undo /app/ --to-time 2026-11-21T15:04:00Z --from /backups",
      says: "go back to a time, with scheduled backups",
    },
    { line: "etcdctl undo /app/ --from snap.db", says: "go back to the state in a snapshot" },
  ],
  flags: UNDO_FLAGS,
  run: async (context, args, flags) => {
    const request = readRequest(args, flags);
    const report = new Report(context);
    const cluster = { client: await context.client(), options: { timeoutMs: context.timeoutMs } };
    const start = await positionOf(cluster, request.span).catch(explainDenial);
    const job = { ...request, context, cluster, start, spool: new Spool() };
    try {
      const plan = await makePlan(job).catch(explainDenial);
      const planned = report.plan(plan, flags.on("dry-run"));
      if (flags.on("dry-run")) return;
      if (planned.changes > 0 && !flags.on("yes")) await confirm(context.io);
      const made = planned.changes > 0 ? await write(job, plan, report) : new Tally();
      const left = (planned.skipped["written-later"] ?? 0) + made.skip;
      if (left === 0) return;
      throw new CliError(
        `${left} ${left === 1 ? "key was" : "keys were"} not put back. Running this again ` +
          `overwrites later writes, unless it has --keep-after ${plan.keepAfter}`,
        Exit.PARTIAL,
      );
    } finally {
      job.spool.close();
    }
  },
};

async function makePlan(job: Job): Promise<UndoPlan> {
  const { start, keepAfter = 0, revision = 0 } = job;
  const checkReached = (flag: string, wanted: number): void => {
    if (wanted <= start.revision) return;
    throw new CliError(
      `--${flag} ${wanted} is in the future: the cluster is at revision ${start.revision}`,
    );
  };
  checkReached("keep-after", keepAfter);
  if (job.context.flags.isGiven("from")) return (await import("./from.ts")).planFromStored(job);
  checkReached("to-revision", revision);
  const plan = await planFromHistory(job, revision);
  if (plan !== undefined) return plan;
  throw new CliError(
    `revision ${revision} has been compacted, and nothing was changed; give --from with a ` +
      "backup location or a snapshot file",
  );
}

function explainDenial(error: unknown): never {
  if (!isRefusal(error, "PermissionDenied")) throw error;
  throw new CliError(
    `${(error as Error).message}: undo must read every key under the prefix; give a prefix ` +
      "that your roles cover",
  );
}

async function confirm(io: CliIo): Promise<void> {
  if (io.isInteractive !== true) {
    throw new CliError("nothing was changed: stdin is not a terminal; confirm with --yes");
  }
  io.stderr('Make these changes? Type "yes": ');
  const lines = io.stdinLines()[Symbol.asyncIterator]();
  const { value } = await lines.next();
  await lines.return?.();
  if (String(value).trim() !== "yes") throw new CliError("nothing was changed: not confirmed");
}

async function write(job: Job, plan: UndoPlan, report: Report): Promise<Tally> {
  const { context, cluster, span, leased } = job;
  const before = await positionOf(cluster, span);
  checkSameTimeline(job.start, before);
  // Print how to resume before writing anything, because the process may be killed midway.
  context.err(
    `Writing after revision ${before.revision}. If this is interrupted, run it again with ` +
      `--keep-after ${plan.keepAfter}, which keeps what others write meanwhile.\n`,
  );
  const tally = new Tally();
  const writer = new UndoWriter(cluster, (outcome) => {
    tally.add(outcome);
    if (outcome.action === "skip") report.step("not-written", outcome);
  });
  const stop = new AbortController();
  const stopListening = context.io.onInterrupt((signal) =>
    stop.abort(new CliError("interrupted", exitCodeOfSignal(signal))),
  );
  let isComplete = false;
  try {
    await writer.write(plan.steps, stop.signal);
    isComplete = true;
    return tally;
  } finally {
    stopListening();
    const keepAfter = writer.lastRevision;
    const revert = keepAfter === undefined ? undefined : { toRevision: before.revision, keepAfter };
    const policy = leased === "skip" ? [] : ["--leased=live"];
    report.outcome({ tally, isComplete, revert }, [
      ...connectionWords(context),
      ...policy,
      ...job.selection,
    ]);
  }
}
