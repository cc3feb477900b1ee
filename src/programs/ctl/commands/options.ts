/** `options`: the flags that every command takes. */
import { flagList } from "#cli";
import type { Command } from "../command.ts";
import { GLOBAL_FLAGS } from "../globals.ts";

const HEADING = "Every command takes these options. ETCDCTL_<NAME> sets one in the environment.";

export const options: Command = {
  usage: "",
  examples: [
    { line: "etcdctl options", says: "list the connection, TLS, timeout and output options" },
  ],
  flags: [],
  run: async (context) => context.out(`${HEADING}\n\n${flagList(GLOBAL_FLAGS)}`),
};
