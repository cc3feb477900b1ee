/** `rolling-restart`: restarts or upgrades one member at a time, without downtime. */
import { badArgs, durationFlag, type Flags, singleFlag, switchFlag, textFlag } from "#cli";
import type { Command } from "../command.ts";
import type { Context } from "../context.ts";
import { PLACEHOLDERS } from "../operate/host-command.ts";
import { Notes, notesPath, STATE_FLAG } from "../operate/notes.ts";
import { ROLLING_NOTES } from "../operate/rolling-plan.ts";
import { RollingRestart } from "../operate/rolling-restart.ts";
import { openOperation } from "../operate/steps.ts";

export const rollingRestart: Command = {
  usage: "--exec <command> [options]",
  description:
    "Restarts the followers, then transfers leadership and restarts the former leader. Each\n" +
    "member must catch up before the next one restarts. Nothing is restarted while a member is\n" +
    "unhealthy or quorum would be lost, and the first failure stops the command. If\n" +
    "interrupted, run the same command within an hour to resume: it skips members that have the\n" +
    "expected version or, without --expect-version, whose process start time has changed.\n" +
    `Placeholders in --exec: ${PLACEHOLDERS}.`,
  examples: [
    {
      line: "etcdctl rolling-restart --exec 'ssh %h systemctl restart holdfast' --dry-run",
      says: "print the plan",
    },
    {
      line: "etcdctl rolling-restart --exec 'ssh %h systemctl restart holdfast'",
      says: "restart all members to apply new options",
    },
    {
      line: "etcdctl rolling-restart --exec 'ssh %h upgrade-etcd 1.2.3' --expect-version 1.2.3",
      says: "upgrade all members",
    },
  ],
  flags: [
    singleFlag(textFlag("exec", "", "local shell command that restarts a member")),
    textFlag(
      "expect-version",
      "",
      "version that members must restart with; members that have it are skipped",
    ),
    switchFlag("dry-run", "print the steps without running them"),
    durationFlag("timeout", "5m", "timeout for --exec to finish, and for a member to come back"),
    STATE_FLAG,
  ],
  run: async (context, args, flags) => {
    if (args.length > 0) throw badArgs("rolling-restart takes no arguments");
    if (flags.text("exec") === "") {
      const example = "--exec 'ssh %h systemctl restart holdfast'";
      throw badArgs(`--exec is required, for example ${example}`);
    }
    const restart = new RollingRestart(await optionsOf(context, flags));
    if (flags.on("dry-run")) context.out(await restart.plan());
    else await restart.run();
  },
};

async function optionsOf(context: Context, flags: Flags) {
  const { operation, cluster } = await openOperation(context, flags.durationMs("timeout"));
  const name = `rolling-restart-${cluster}.json`;
  return {
    ...operation,
    exec: flags.text("exec"),
    expectVersion: flags.text("expect-version"),
    notes: new Notes(notesPath(context.io, flags, name), ROLLING_NOTES),
  };
}
