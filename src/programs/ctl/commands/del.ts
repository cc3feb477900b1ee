/** The `del` command, which deletes a key or a range of keys (CT-03). */
import type { DeleteRequest } from "#client";
import { badArgs, CliExit, Exit, type Flags, switchFlag } from "#cli";
import type { Command } from "../command.ts";
import type { Context } from "../context.ts";
import { printDelete } from "../print/kv.ts";
import { quote } from "#base";
import { holdingTimers } from "#host";
import { sleep } from "#io";
import { checkSpanFlags, spanOf } from "./spans.ts";

/** Shared by the `del` command and the `del` operation of `txn`. */
export const DEL_FLAGS = [
  switchFlag("from-key", "delete all keys greater than or equal to the key, in byte order"),
  switchFlag("prefix", "delete all keys with this prefix"),
  switchFlag("prev-kv", "print the deleted key-value pairs"),
  switchFlag("range", "delete a range of keys without the warning and delay"),
];

/** How long the user has to cancel a range delete. */
const CANCEL_DELAY_MS = 2_000;

export const del: Command = {
  usage: "[options] <key> [range_end]",
  examples: [
    { line: "etcdctl del greeting", says: "delete one key and print the number deleted" },
    {
      line: "etcdctl del --prefix services/old/ --prev-kv",
      says: "delete all keys under a prefix and print them",
    },
    { line: "etcdctl del --range a c", says: "delete the keys from a up to, but not including, c" },
  ],
  flags: DEL_FLAGS,
  run: async (context, args, flags) => {
    const { key, request } = delRequest(args, flags);
    if (args.length > 1 && !flags.on("range") && context.io.isTerminal)
      await warnAndWait(context, args);
    const client = await context.client();
    const answer = await client.kv.delete(key, { ...request, timeoutMs: context.timeoutMs });
    context.print(printDelete(answer, context));
  },
};

/** Builds the request from the arguments. Throws CliError with etcdctl's messages. */
export function delRequest(
  args: readonly string[],
  flags: Flags,
): { readonly key: string; readonly request: DeleteRequest } {
  const [key] = args;
  if (key === undefined || args.length > 2) {
    throw badArgs("del command needs one argument as key and an optional argument as range_end");
  }
  checkSpanFlags(flags);
  return { key, request: { ...spanOf(args, flags), prevKv: flags.on("prev-kv") } };
}

/**
 * Warns that a whole range will be deleted, and gives the user time to cancel, since they may have
 * meant just two keys. Used only on a terminal.
 */
async function warnAndWait({ io }: Context, args: readonly string[]): Promise<void> {
  io.stderr(
    `Warning: Keys between ${quote(args[0] as string)} and ${quote(args[1] as string)} will be ` +
      "deleted. Please interrupt the command within next 2 seconds to cancel. " +
      "You can provide `--range` flag to avoid the delay.\n",
  );
  const interrupt = new AbortController();
  io.onInterrupt(() => interrupt.abort());
  await sleep(holdingTimers, CANCEL_DELAY_MS, interrupt.signal);
  if (interrupt.signal.aborted) throw new CliExit(Exit.INTERRUPTED);
}
