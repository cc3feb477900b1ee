/** `member replace`: replaces a lost member with a new one. */
import { durationFlag, type Flags, singleFlag, switchFlag, textFlag } from "#cli";
import type { Command } from "../command.ts";
import type { Context } from "../context.ts";
import { PLACEHOLDERS } from "../operate/host-command.ts";
import { Notes, notesPath, STATE_FLAG } from "../operate/notes.ts";
import { memberChangesOf, Replacement } from "../operate/replace.ts";
import { REPLACE_NOTES } from "../operate/replace-plan.ts";
import { openOperation } from "../operate/steps.ts";
import { peerUrlList } from "../peer-url-list.ts";
import { memberId } from "./member.ts";

/**
 * Added to the error for an invalid member ID. A name is not accepted instead, because when the
 * command is run again, the name could refer to either the old member or its replacement.
 */
const ID_HINT = "; give the member's ID from `holdfast health` or `member list`, not its name";

export const memberReplace: Command = {
  usage: "<id> [options]",
  description:
    "Checks that the other members have quorum, removes the member, adds a learner with its\n" +
    "peer URLs, prints how to start it (or starts it with --exec), waits until it has caught\n" +
    "up, and promotes it. If interrupted at any step, run the same command again to resume.\n" +
    `Placeholders in --exec: ${PLACEHOLDERS}, %c initial cluster.`,
  examples: [
    {
      line: "etcdctl member replace 84cc10f05a43d09f",
      says: "replace a member whose disk was replaced",
    },
    {
      line: "etcdctl member replace 84cc10f05a43d09f --peer-urls=https://10.10.1.13:2380",
      says: "move the member to another host",
    },
    {
      line: "etcdctl member replace 84cc10f05a43d09f --exec 'ssh %h join-etcd %n %c'",
      says: "start the new member with a script on its host",
    },
  ],
  flags: [
    singleFlag(
      textFlag("peer-urls", "", "comma-separated peer URLs of the new member (default: unchanged)"),
    ),
    textFlag("name", "", "name of the new member (default: unchanged)"),
    switchFlag("voter", "add it as a voting member instead of a learner"),
    singleFlag(
      textFlag(
        "exec",
        "",
        "local shell command that starts the member with an empty data directory",
      ),
    ),
    switchFlag("dry-run", "print the steps without running them"),
    durationFlag("timeout", "30m", "timeout for the new member to start, and to catch up"),
    STATE_FLAG,
  ],
  run: async (context, args, flags) => {
    const replacement = new Replacement(await optionsOf(context, args, flags));
    if (flags.on("dry-run")) context.out(await replacement.plan());
    else await replacement.run();
  },
};

async function optionsOf(context: Context, args: readonly string[], flags: Flags) {
  const oldId = memberId(args, ID_HINT);
  const urls = flags.text("peer-urls");
  const peerUrls = urls === "" ? [] : peerUrlList(urls);
  const { operation, client, cluster } = await openOperation(context, flags.durationMs("timeout"));
  const file = `replace-${cluster}-${oldId.toString(16)}.json`;
  return {
    ...operation,
    changes: memberChangesOf(client, context.timeoutMs),
    oldId,
    peerUrls,
    name: flags.text("name"),
    isVoter: flags.on("voter"),
    exec: flags.text("exec"),
    notes: new Notes(notesPath(context.io, flags, file), REPLACE_NOTES),
  };
}
