/**
 * The `holdfast health` command. Its first lines and its exit codes match those of `etcdctl
 * cluster-health`. It then prints a table of the members, and each problem with its remedy.
 */
import { allowsColors, CLEAR_SCREEN, mapStrings, printable, printableLines } from "#base";
import { CliExit, durationFlag, Exit, type Flags, type FlagSpec, switchFlag } from "#cli";
import { assessPoll, type Assessment, type ClusterPoll } from "#verdict";
import type { Command } from "../command.ts";
import type { Context } from "../context.ts";
import { type ClusterReader, pollCluster, waitingMembers } from "#health-report";
import { holdingTimers } from "#host";
import { sleep } from "#io";
import { clusterReaderOf } from "./cluster-reader.ts";
import { changes, failureLines, reportText, healthJson } from "./show.ts";
import { withTargets } from "./targets.ts";

const EXIT_LIST_FAILED = 4;
const EXIT_NOT_HEALTHY = Exit.INTERRUPTED;

const FLAGS: readonly FlagSpec[] = [
  durationFlag("timeout", "5s", "timeout for each member"),
  switchFlag("brief", "print only the status lines, without the table"),
  switchFlag("strict", "exit with 5 if there is any finding, even though the members serve"),
  switchFlag("watch", "repeat the check; redraw on a terminal, print changes otherwise"),
  durationFlag("interval", "2s", "interval between checks with --watch"),
];

export const health: Command = {
  usage: "[options]",
  description:
    "Checks all members and standbys. One endpoint is enough, since hosts pass their reports to\n" +
    "each other. VERSION is the etcd version that a member identifies as, LAG is in Raft\n" +
    "entries, FSYNC is the 99th percentile of recent WAL fsync latency, CLOCK the median clock\n" +
    "skew to a peer. Exit code 0: every member serves. 5: not healthy. 4: the members could\n" +
    "not be listed.",
  examples: [
    { line: "holdfast health", says: "check the cluster of the local member" },
    { line: "holdfast health --endpoints=10.10.1.10:2379 --watch", says: "check continuously" },
    { line: "holdfast health --strict", says: "fail on any finding, such as failing backups" },
    { line: "holdfast health -w json", says: "machine-readable output" },
  ],
  flags: FLAGS,
  run: async (context, _, flags) => {
    const format = context.requireFormat("simple", "json");
    const timeoutMs = flags.durationMs("timeout");
    // Give gRPC the same timeout as HTTP. If only the gRPC call timed out, a slow member would be
    // reported as both healthy and leaderless.
    const client = await context.client(
      context.flags.isGiven("dial-timeout") ? {} : { connectTimeoutMs: timeoutMs },
    );
    const reader = clusterReaderOf(context, client, timeoutMs);
    const poll = await checkOrExit(context, reader, client.endpoints);
    const found = assessFor(context, poll);
    if (format === "json") context.out(printableLines(healthJson(found)));
    else printReport(context, flags, found);
    if (flags.on("watch"))
      return await watch(context, flags, reader, { found, endpoints: client.endpoints });
    const isFailed = !found.isHealthy || (flags.on("strict") && found.findings.length > 0);
    if (isFailed) throw new CliExit(EXIT_NOT_HEALTHY);
  },
};

/** Assesses the cluster for printing. Control characters are escaped here only for text output. */
function assessFor(context: Context, poll: ClusterPoll): Assessment {
  const found = withTargets(assessPoll(poll, context.minor), context);
  if (context.requireFormat("simple", "json") === "json") return found;
  return { ...mapStrings(found, printable), lines: found.lines.map(printableLines) };
}

async function checkOrExit(
  context: Context,
  reader: ClusterReader,
  endpoints: readonly string[],
): Promise<ClusterPoll> {
  try {
    return await pollCluster(reader, endpoints);
  } catch (error) {
    const failures = (error instanceof AggregateError ? error.errors : [error]) as Error[];
    const waiting = await Promise.all(endpoints.map((url) => waitingMembers(reader, [url])));
    const errors = failureLines(failures, waiting);
    if (context.requireFormat("simple", "json") === "json") {
      const json = JSON.stringify({ verdict: "unknown", isHealthy: false, errors });
      context.out(`${printable(json)}\n`);
    } else context.out("cluster may be unhealthy: failed to list members\n");
    for (const message of errors) context.err(`Error: ${printable(message)}\n`);
    throw new CliExit(EXIT_LIST_FAILED);
  }
}

function printReport(context: Context, flags: Flags, found: Assessment): void {
  const text = `${found.lines.join("")}cluster is ${found.verdict}\n`;
  context.out(flags.on("brief") ? text : `${text}\n${styledReport(context, found)}`);
}

function styledReport({ io }: Context, found: Assessment): string {
  return reportText(found, {
    hasColours: io.isTerminal && allowsColors(io.env),
    // A terminal of unknown width reports 0 columns.
    columns: (io.isTerminal && io.columns) || Number.MAX_SAFE_INTEGER,
  });
}

interface Seen {
  readonly endpoints: readonly string[];
  readonly found: Assessment;
}

/** Repeats the health check, even after failures, until Ctrl-C. Ctrl-C is a normal exit. */
async function watch(
  context: Context,
  flags: Flags,
  reader: ClusterReader,
  first: Seen,
): Promise<void> {
  const isLive = context.io.isTerminal && context.requireFormat("simple", "json") === "simple";
  const pauseMs = flags.durationMs("interval");
  let seen = first;
  let hasFailed = false;
  const stop = new AbortController();
  const unhook = context.io.onInterrupt(() => stop.abort());
  try {
    while (await sleep(holdingTimers, pauseMs, stop.signal)) {
      const now = await checkAgain(context, reader, seen).catch((error: unknown) => {
        if (!hasFailed) context.err(`${printable((error as Error).message)}\n`);
        hasFailed = true;
      });
      if (now === undefined || stop.signal.aborted) continue;
      hasFailed = false;
      if (isLive) context.out(CLEAR_SCREEN + redrawn(context, flags, now));
      else if (context.requireFormat("simple", "json") === "json")
        context.out(printableLines(healthJson(now.found)));
      else context.out(changes(seen.found, now.found, new Date().toISOString()));
      seen = now;
    }
  } finally {
    unhook();
  }
}

async function checkAgain(context: Context, reader: ClusterReader, before: Seen): Promise<Seen> {
  const poll = await pollCluster(reader, before.endpoints);
  return { ...before, found: assessFor(context, poll) };
}

function redrawn(context: Context, flags: Flags, { found }: Seen): string {
  const text = flags.on("brief") ? found.lines.join("") : styledReport(context, found);
  const head = `${new Date().toISOString()}  cluster is ${found.verdict}`;
  return `${head}\n\n${text}`;
}
