/** The `txn` command, which reads a transaction from stdin and runs it (CT-04). */
import type { TxnParts } from "#client";
import { badArgs, CliError, Exit, switchFlag } from "#cli";
import type { Command } from "../command.ts";
import type { Context } from "../context.ts";
import { printTxn } from "../print/kv.ts";
import { parseCompare } from "../txn/compare.ts";
import { parseOperation } from "../txn/operation.ts";
import { byteString } from "../txn/words.ts";

export const txn: Command = {
  usage: "[options]",
  description: `Reads a transaction from stdin and runs it as one:
  conditions            mod("key") > "0", and ver, create, value, lease with =, !=, <, >
  an empty line
  requests on success   get, put and del as on the command line
  an empty line
  requests on failure
  an empty line`,
  examples: [
    {
      line: String.raw`printf 'create("k") = "0"\n\nput k first\n\nget k\n\n' | etcdctl txn`,
      says: "create a key if it is missing, and otherwise print it",
    },
    { line: "etcdctl txn -i", says: "prompt for each part of the transaction" },
  ],
  flags: [switchFlag("interactive", "prompt for the comparisons and requests", "i")],
  run: async (context, args, flags) => {
    if (args.length > 0) throw badArgs("txn command does not accept argument");
    const client = await context.client();
    const parts = await readParts(context, flags.on("interactive"));
    const answer = await client.kv.commit(parts, { timeoutMs: context.timeoutMs });
    context.print(printTxn(answer, context));
  },
};

async function readParts(context: Context, isInteractive: boolean): Promise<TxnParts> {
  const lines = context.io.stdinLines()[Symbol.asyncIterator]();
  const explain = (why: string): void => context.err(`${why}\n`);
  const read = async <T>(prompt: string, parse: (line: string) => T): Promise<T[]> => {
    if (isInteractive) context.out(`${prompt}:\n`);
    const found: T[] = [];
    for (;;) {
      const { value } = await lines.next();
      // As in etcdctl, a last line without a newline is an EOF error.
      if (!(value as string | undefined)?.endsWith("\n")) {
        throw new CliError("EOF", Exit.INVALID_INPUT);
      }
      const line = (value as string).trim();
      if (line === "") return found;
      found.push(parse(byteString(line)));
    }
  };
  try {
    return {
      compare: await read("compares", parseCompare),
      success: await read("success requests (get, put, del)", (line) =>
        parseOperation(line, explain),
      ),
      failure: await read("failure requests (get, put, del)", (line) =>
        parseOperation(line, explain),
      ),
    };
  } finally {
    await lines.return?.();
  }
}
