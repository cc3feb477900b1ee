/**
 * `diff`: lists the keys that differ between old data (a snapshot or a stopped member) and either a
 * running cluster or other such data.
 */
import { bytesFromLatin1 } from "#base";
import { applyEnvironment, CliError, CliExit, CONNECTION_FLAGS, type Flags } from "#cli";
import { openClient } from "#cli/open-client";
import { ClientError, isRefusal } from "#client";
import { explainFileError, systemTimers } from "#host";
import { yieldToLoop } from "#io";
import { shown } from "#key-view";
import { type EarlierState, positionOf, type UndoRange, Spool, stateInHistory } from "#undo";
import type { UtlCommand } from "../types.ts";
import { decimalFlag, readDecimal } from "../values.ts";
import { readSources, readSpan, SOURCE_FLAGS } from "./arguments.ts";
import { compare, type Difference, type ChangedSide, verdictOf } from "./differences.ts";
import { type LocalState, pairsOf, withLocalState } from "./local-state.ts";
import type { Source } from "./member-files.ts";
import { InspectOutput, pairFields, uncommittedNote } from "./output.ts";

/** The same exit codes as diff(1). */
const EXIT = { different: 1, error: 2 } as const;

export const diff: UtlCommand = {
  usage: "[options] <old> [<new>]",
  description:
    "Each side is a snapshot file or a stopped member's data, as for dump. Without <new>, it is\n" +
    "the cluster at --endpoints. A key is marked lost if only <old> has changed it since the\n" +
    "two forked, later if only <new> has, and otherwise both. Neither side is modified.\n" +
    `Exits with 0 if the keys are the same, ${EXIT.different} if they differ, ` +
    `and ${EXIT.error} on an error.`,
  examples: [
    {
      line: "etcdutl diff /var/lib/holdfast/member.quarantine-* --since 300450",
      says: "list the writes that a recovery at revision 300450 lost",
    },
    { line: "etcdutl diff a.db b.db --prefix /app/", says: "compare some keys of two snapshots" },
  ],
  flags: [
    decimalFlag("since", "the last revision that both sides have; default an estimate"),
    ...SOURCE_FLAGS,
    ...CONNECTION_FLAGS,
  ],
  arity: [1, 2],
  usageExitCode: EXIT.error,
  run: async (_context, args, flags) => {
    const count = await run(args, flags).catch((error: unknown) => {
      throw new CliError(explain(error), EXIT.error);
    });
    if (count > 0) throw new CliExit(EXIT.different);
  },
};

type NewSide = Pick<EarlierState, "revision" | "pairs"> & { readonly name: string };

interface Job {
  readonly old: Source;
  readonly span: UndoRange;
  /** The revision given with --since, if any. */
  readonly given: number | undefined;
  readonly output: InspectOutput;
  readonly spool: Spool;
}

/** Resolves with the number of keys that differ. */
async function run(args: readonly string[], flags: Flags): Promise<number> {
  const [old, other] = readSources(args, flags) as [Source, Source?];
  const given = flags.isGiven("since") ? readDecimal(flags, "since") : undefined;
  const job = {
    old,
    span: readSpan(flags),
    given,
    output: new InspectOutput(flags),
    spool: new Spool(),
  };
  try {
    if (other === undefined) return await diffWithCluster(job, flags);
    const unused = CONNECTION_FLAGS.find(({ name }) => flags.isGiven(name));
    if (unused !== undefined)
      throw new CliError(`--${unused.name} is for a cluster; give one path`);
    return await withLocalState(old, (state) =>
      withLocalState(other, ({ store }) => {
        const pairs = () => pairsOf(store, job.span);
        return report(job, state, { name: other.path, revision: store.currentRevision, pairs });
      }),
    );
  } finally {
    job.spool.close();
  }
}

async function diffWithCluster(job: Job, flags: Flags): Promise<number> {
  const { old, span, output } = job;
  applyEnvironment(flags, output.io.env, "ETCDCTL", CONNECTION_FLAGS);
  const cluster = { client: await openClient(flags, output.io), options: {} };
  try {
    // Check access first, so that an error comes before the slow copy of the store. The revision to
    // compare with is read after the copy, so that it is recent.
    await positionOf(cluster, span);
    return await withLocalState(old, async (state) => {
      const now = stateInHistory(cluster, span, (await positionOf(cluster, span)).revision);
      return await report(job, state, { ...now, name: "the cluster" });
    });
  } finally {
    cluster.client.close();
  }
}

async function report(job: Job, state: LocalState, now: NewSide): Promise<number> {
  const { old, span, given, output, spool } = job;
  const revision = state.store.currentRevision;
  if (given !== undefined && given > revision) {
    throw new CliError(
      `${old.path} ends at revision ${revision}, so it has no writes after --since ${given}; ` +
        "give the revision from before the recovery raised it, or use a member that was ahead",
    );
  }
  const { differences, sharedRevision, forkedRevision } = await compare(
    state.store,
    now.pairs(),
    span,
    spool,
  );
  if (given !== undefined && given >= forkedRevision) {
    throw new CliError(
      `${old.path} and ${now.name} have different writes at revision ${forkedRevision}, so they ` +
        `do not share the history up to --since ${given}; leave out that flag`,
    );
  }
  const since = given ?? sharedRevision;
  const counts = await printDifferences(differences, since, output);
  const { lost, both, later } = counts;
  const isEstimate = given === undefined && since < Math.min(revision, now.revision);
  const doubt =
    " at least. If they forked later, too many keys are marked lost or both; see --since";
  output.line(
    `Old: ${old.path} at revision ${revision}. New: ${now.name} at revision ${now.revision}.\n` +
      "They share the history up to revision " +
      `${since}${isEstimate && lost + both > 0 ? doubt : ""}.\n` +
      `${uncommittedNote(old.path, state)}${lost} lost, ${both} both, ${later} later.`,
    {
      type: "summary",
      old_revision: revision,
      committed_revision: state.committedRevision,
      new_revision: now.revision,
      since,
      since_is_estimate: isEstimate,
      ...counts,
    },
  );
  return lost + both + later;
}

async function printDifferences(
  differences: Iterable<Difference>,
  since: number,
  output: InspectOutput,
): Promise<Record<ChangedSide, number>> {
  const counts = { lost: 0, both: 0, later: 0 };
  for (const difference of differences) {
    const { old, now } = difference;
    const verdict = verdictOf(difference, since);
    const key = bytesFromLatin1(difference.key);
    // Describe what the old side did to the key, unless only the new side changed it.
    const [from, to] = verdict === "later" ? [old, now] : [now, old];
    const action = to === undefined ? "delete" : from === undefined ? "create" : "change";
    output.line(
      `${verdict.padEnd(5)}  ${action}  ${shown(key)}`,
      { type: "difference", verdict, action, key },
      { old: old && pairFields(old), new: now && pairFields(now) },
    );
    counts[verdict] += 1;
    // Yield regularly, so that signal handlers can run.
    if (counts[verdict] % 1_000 === 0) await yieldToLoop(systemTimers);
  }
  return counts;
}

function explain(error: unknown): string {
  const { message } = explainFileError(error);
  if (!(error instanceof ClientError)) return message;
  const remedy = isRefusal(error, "Compacted")
    ? "it was compacted meanwhile; run this again, or compare with a snapshot of it"
    : "check --endpoints and the TLS flags, and give a --user who may read all keys, or all " +
      "with the --prefix";
  return `cannot read the cluster: ${message}; ${remedy}`;
}
