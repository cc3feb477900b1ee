/** The `compaction` command, which discards the history before a revision (CT-11). */
import { METHODS } from "#client";
import { badArgs, parseInt64, switchFlag } from "#cli";
import type { Command } from "../command.ts";

/** Removing the history of a large store takes far longer than the default --command-timeout. */
const PHYSICAL_TIMEOUT_MS = 3_600_000;

export const compaction: Command = {
  usage: "[options] <revision>",
  description:
    "Discards the history before a revision. The state at that revision is kept.\n" +
    "With --physical, it waits for up to an hour unless --command-timeout is given.",
  examples: [
    { line: "etcdctl compaction 1234", says: "older revisions can no longer be read or watched" },
    {
      line: "etcdctl compaction --physical 1234",
      says: "also wait until they are removed from the store",
    },
  ],
  flags: [switchFlag("physical", "wait until the compacted revisions are removed from the store")],
  run: async (context, args, flags) => {
    const [text] = args;
    if (text === undefined || args.length > 1) {
      throw badArgs("compaction command needs 1 argument");
    }
    const revision = parseInt64(text, 10);
    const physical = flags.on("physical");
    const client = await context.client();
    const isLong = physical && !context.flags.isGiven("command-timeout");
    // Listing the alarms needs a quorum, so a cluster that is down still fails the command soon.
    if (isLong) await client.maintenance.alarms("none", { timeoutMs: context.timeoutMs });
    const timeoutMs = isLong ? PHYSICAL_TIMEOUT_MS : context.timeoutMs;
    // Not `kv.compact`, so that a negative revision gets the server's error, as with etcdctl.
    await client.unary(METHODS.compact, { revision: Number(revision), physical }, { timeoutMs });
    context.out(`compacted revision ${revision}\n`);
  },
};
