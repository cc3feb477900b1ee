/** The `defrag` command, which returns a store's free space to the file system (CT-12). */
import { formatDuration } from "#base";
import type { Command } from "../command.ts";
import type { Context } from "../context.ts";
import { CLUSTER_FLAG, endpointsOf } from "../endpoint-list.ts";
import { CliExit, Exit, pathFlag, ProgressReporter } from "#cli";

const DRAW_MS = 200;

export const defrag: Command = {
  usage: "[options]",
  description:
    "Returns the free space in each member's store to the file system, one member at a time.\n" +
    "There is no timeout unless --command-timeout is given.",
  examples: [
    { line: "etcdctl defrag --cluster", says: "defragment every member" },
    { line: "etcdctl --endpoints=10.10.1.10:2379 defrag", says: "defragment one member" },
  ],
  flags: [CLUSTER_FLAG, pathFlag("data-dir", "", "same as etcdutl defrag --data-dir")],
  run: async (context, _, flags) => {
    const directory = flags.text("data-dir");
    if (directory !== "") {
      const { runUtl } = await import("#utl");
      throw new CliExit(await runUtl(["defrag", `--data-dir=${directory}`], context.io));
    }
    let hasFailed = false;
    for (const endpoint of await endpointsOf(context, flags)) {
      hasFailed = !(await defragment(context, endpoint)) || hasFailed;
    }
    if (hasFailed) throw new CliExit(Exit.ERROR);
  },
};

/** Defragments one member. On failure, prints the error and returns false. */
export async function defragment(context: Context, endpoint: string): Promise<boolean> {
  const client = await context.client();
  const { io, flags } = context;
  const isLimited = flags.isGiven("command-timeout");
  const now = (): number => performance.now();
  const begin = now();
  const progress = new ProgressReporter(io, {
    what: `defragmenting ${endpoint}`,
    total: 0,
    unit: "things",
    now,
  });
  const ticker = io.isTerminal ? setInterval(() => progress.show(0), DRAW_MS) : undefined;
  // etcdctl prints the duration since 3.6.
  const took = (): string => (context.minor >= 6 ? `. took ${formatDuration(now() - begin)}` : "");
  let failure: Error | undefined;
  try {
    await client.at(endpoint).defragment(isLimited ? { timeoutMs: context.timeoutMs } : {});
  } catch (error) {
    failure = error as Error;
  } finally {
    clearInterval(ticker);
    progress.end();
  }
  if (failure === undefined) {
    context.out(`Finished defragmenting etcd member[${endpoint}]${took()}\n`);
    return true;
  }
  const lead = took() === "" ? "" : `${took()}.`;
  context.err(`Failed to defragment etcd member[${endpoint}]${lead} (${failure.message})\n`);
  return false;
}
