/** `top`: a live view of the cluster's activity. */
import { CLEAR_SCREEN, errorText } from "#base";
import { badArgs, durationFlag, type Flags, switchFlag, textFlag } from "#cli";
import type { ClusterPoll } from "#verdict";
import type { Command } from "../command.ts";
import type { Context } from "../context.ts";
import { clusterReaderOf } from "../health/cluster-reader.ts";
import { type ClusterReader, pollCluster } from "#health-report";
import { holdingTimers } from "#host";
import { sleep } from "#io";
import { isQuitKey, LOAD_FLAGS, showLoad } from "./load.ts";
import { topPage } from "./page.ts";

/** A short timeout, so that an unresponsive member does not delay the refresh. */
const POLL_TIMEOUT_MS = 1_000;

export const top: Command = {
  usage: "[options]",
  description:
    "Shows the leader and, for each member, its lag in entries, requests per second, watchers,\n" +
    "sizes and the 99th percentile of WAL sync time. On a terminal it refreshes until q or\n" +
    "Ctrl-C; otherwise, or with --once, it prints one sample of one --interval.\n\n" +
    "--by client and --by prefix show who causes the load, and on which keys, summed over all\n" +
    "members, for now or for any time in the last hour. TIME/S is the time from arrival to\n" +
    "response of all requests in a second, and WAIT/S the part of it spent in the queue. With\n" +
    "authentication on, this needs the role root. -w json prints one sample.",
  examples: [
    { line: "etcdctl top", says: "monitor the local member's cluster" },
    { line: "etcdctl top --once --interval 10s", says: "average over ten seconds" },
    { line: "etcdctl top --by client", says: "find the client that loads the cluster" },
    { line: "etcdctl top --by prefix --sort out", says: "find the keys that are read most" },
    { line: "etcdctl top --by client --ago 10m --window 2m", says: "look back at an incident" },
  ],
  flags: [
    switchFlag("once", "print one sample and exit"),
    durationFlag("interval", "1s", "refresh interval"),
    textFlag("by", "member", "one row for each member, client or prefix", [
      "member",
      "client",
      "prefix",
    ]),
    ...LOAD_FLAGS,
  ],
  run: async (context, args, flags) => {
    if (args.length > 0) throw badArgs("top takes no arguments");
    if (flags.durationMs("interval") < 100) {
      throw badArgs("--interval must be at least 100ms");
    }
    const by = flags.text("by");
    if (by === "client" || by === "prefix") return await showLoad(context, flags, by);
    if (by !== "member") throw badArgs("--by must be member, client or prefix");
    const given = LOAD_FLAGS.find(({ name }) => flags.isGiven(name));
    if (given !== undefined) throw badArgs(`--${given.name} needs --by client or --by prefix`);
    context.requireFormat("simple");
    const client = await context.client();
    const reader = clusterReaderOf(context, client, POLL_TIMEOUT_MS);
    await show(context, flags, () => takeSample(reader, client.endpoints));
  },
};

interface Sample {
  readonly poll: ClusterPoll;
  readonly atMs: number;
}

async function show(context: Context, flags: Flags, sample: () => Promise<Sample>): Promise<void> {
  const { io, minor } = context;
  const isLive = io.isTerminal && !flags.on("once");
  const stop = new AbortController();
  const unhook = io.onInterrupt(() => stop.abort());
  const stopReading = isLive ? io.onTyped((text) => isQuitKey(text) && stop.abort()) : undefined;
  try {
    let before = await sample();
    do {
      if (!(await sleep(holdingTimers, flags.durationMs("interval"), stop.signal))) return;
      const now = await sample().catch((error: unknown) => {
        if (!isLive) throw error;
        context.out(`${CLEAR_SCREEN}${errorText(error)}\n`);
      });
      if (now === undefined) continue;
      const page = topPage({
        now: now.poll,
        before: before.poll,
        seconds: (now.atMs - before.atMs) / 1000,
        minor,
        title: new Date().toISOString(),
        columns: (io.isTerminal && io.columns) || Number.MAX_SAFE_INTEGER,
      });
      context.out(isLive ? CLEAR_SCREEN + page : page);
      before = now;
    } while (isLive);
  } finally {
    stopReading?.();
    unhook();
  }
}

async function takeSample(reader: ClusterReader, endpoints: readonly string[]): Promise<Sample> {
  const poll = await pollCluster(reader, endpoints);
  return { poll, atMs: performance.now() };
}
