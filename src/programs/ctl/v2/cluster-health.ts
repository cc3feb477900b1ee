/** `cluster-health` of the v2 API. */
import { checkMember, clusterVerdict } from "#verdict";
import { untilInterrupted } from "../check-load.ts";
import { CliExit, Exit, switchFlag } from "#cli";
import type { Command } from "../command.ts";
import { firstOf } from "../commands/lock.ts";
import type { Context } from "../context.ts";
import { httpGet } from "#cli/http-get";
import { holdingTimers } from "#host";
import { sleep } from "#io";
import { listMembers, openV2, tellAllFailed, type V2Session } from "./session.ts";
import { V2_FLAGS } from "./flags.ts";

const PAUSE_MS = 10_000;
const EXIT_LIST_FAILED = 4;
const EXIT_NOT_HEALTHY = Exit.INTERRUPTED;

export const clusterHealth: Command = {
  usage: "[options]",
  description:
    "Queries /health on all members in parallel, each for at most --timeout. Exits with 0 if\n" +
    "the cluster is healthy, 5 if it is not, and 4 if the members cannot be listed.\n" +
    "`holdfast health` shows more detail.",
  examples: [
    {
      line: "etcdctl --endpoints https://127.0.0.1:2379 --ca-file=ca.pem cluster-health",
      says: "check the cluster once",
    },
    { line: "etcdctl cluster-health --forever", says: "repeat every 10 seconds" },
  ],
  flags: [...V2_FLAGS, switchFlag("forever", "repeat every 10 seconds until Ctrl-C", "f")],
  run: async (context, _, flags) => {
    const session = await openV2(context, flags);
    try {
      await check(context, session, flags.on("forever"));
    } finally {
      session.client.close();
    }
  },
};

async function check(context: Context, session: V2Session, isForever: boolean): Promise<void> {
  session.debug(`Cluster-Endpoints: ${session.endpoints.join(", ")}`);
  const { list } = await listMembers(session).catch((error: unknown) => {
    context.out("cluster may be unhealthy: failed to list members\n");
    throw tellAllFailed(context, error, EXIT_LIST_FAILED);
  });
  const { tls, timeoutMs } = session;
  const get = async (url: string): Promise<string> => (await httpGet(url, { tls, timeoutMs })).body;
  const report = async (): Promise<boolean> => {
    const { minor } = context;
    const found = await Promise.all(
      list.members.map((member) => checkMember(member, { minor, get })),
    );
    const verdicts = found.map(({ verdict }) => verdict);
    const verdict = clusterVerdict(verdicts, minor);
    context.out(`${found.flatMap(({ lines }) => lines).join("")}cluster is ${verdict}\n`);
    return verdict === "healthy";
  };
  if (isForever) await reportForever(context, report);
  else if (!(await report())) throw new CliExit(EXIT_NOT_HEALTHY);
}

/**
 * Repeats the report until Ctrl-C. The signal handler is installed before the first report, so that
 * an early Ctrl-C also exits cleanly.
 */
async function reportForever(context: Context, report: () => Promise<unknown>): Promise<void> {
  const interrupt = untilInterrupted(context);
  try {
    do {
      await Promise.race([report(), firstOf(interrupt.signal)]);
      if (interrupt.signal.aborted) return;
      context.out("\nnext check after 10 second...\n\n");
    } while (await sleep(holdingTimers, PAUSE_MS, interrupt.signal));
  } finally {
    interrupt.end();
  }
}
