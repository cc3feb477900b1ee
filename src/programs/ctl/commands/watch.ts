/** The `watch` command, which prints changes to keys as they happen (CT-05). */
import type { Command } from "../command.ts";
import { badArgs, CliError, CliExit, Exit, exitCodeOfSignal } from "#cli";
import { quote } from "#base";
import { begin, show, WATCH_FLAGS, watchPlan } from "./watching.ts";

export const watch: Command = {
  usage: "[options] [key or prefix] [range_end] [--] [exec-command arg1 arg2 ...]",
  description:
    "Prints changes as they happen until interrupted, and resumes after lost connections and\n" +
    "server restarts. A command after `--` runs for each event, with ETCD_WATCH_KEY,\n" +
    "ETCD_WATCH_VALUE, ETCD_WATCH_EVENT_TYPE and ETCD_WATCH_REVISION in its environment. The\n" +
    "key can also be set with ETCDCTL_WATCH_KEY and ETCDCTL_WATCH_RANGE_END.",
  examples: [
    { line: "etcdctl watch greeting", says: "watch one key" },
    {
      line: "etcdctl watch --prefix config/ --rev=42",
      says: "replay the changes since revision 42, and keep watching",
    },
    {
      line: "etcdctl watch --prefix config/ -- ./reload.sh",
      says: "run a command for each change",
    },
    { line: "etcdctl watch -i", says: "read commands such as 'watch greeting' from stdin" },
  ],
  flags: WATCH_FLAGS,
  run: async (context, args, flags) => {
    const key = context.io.env["ETCDCTL_WATCH_KEY"] ?? "";
    const rangeEnd = context.io.env["ETCDCTL_WATCH_RANGE_END"] ?? "";
    if (key === "" && rangeEnd !== "") {
      throw badArgs(
        `ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=${quote(rangeEnd)}`,
      );
    }
    const preset = [key, rangeEnd].filter((word) => word !== "");
    if (flags.on("interactive")) {
      const { watchInteractively } = await import("./watch-interactive.ts");
      return await watchInteractively(context, preset);
    }
    const plan = watchPlan(args, context.dashAt, preset);
    const client = await context.client();
    const began = begin(client, plan, flags);
    let interruption: "SIGINT" | "SIGTERM" | undefined;
    context.io.onInterrupt((signal) => {
      interruption = signal;
      began.cancel();
    });
    await show(context, began, plan.command, () => flags.on("progress-notify"));
    if (interruption !== undefined) throw new CliExit(exitCodeOfSignal(interruption));
    throw new CliError("watch is canceled by the server", Exit.INTERRUPTED);
  },
};
