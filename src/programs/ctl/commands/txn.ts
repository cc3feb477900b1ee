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
  an empty line, or the end of the file`,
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

/** The least that a line adds to the request. With escapes, its text is several times longer. */
const leastBytesOf = (line: string): number => Math.max(4, line.length / 8);

async function readParts(context: Context, isInteractive: boolean): Promise<TxnParts> {
  const lines = context.io.stdinLines()[Symbol.asyncIterator]();
  const explain = (why: string): void => context.err(`${why}\n`);
  const bytesMax = context.requestBytesMax;
  let bytes = 0;
  const read = async <T>(
    part: string,
    parse: (line: string) => T,
    isLast = false,
  ): Promise<T[]> => {
    if (isInteractive) context.out(`${part}:\n`);
    const found: T[] = [];
    for (;;) {
      const text = ((await lines.next()).value as string | undefined) ?? "";
      // At a prompt, the end of input cancels. A file that ends earlier may have been cut off.
      if (!text.endsWith("\n") && (isInteractive || !isLast)) {
        const hint = isInteractive ? "" : `: a blank line must follow the ${part}`;
        throw new CliError(`EOF${hint}`, Exit.INVALID_INPUT);
      }
      const line = text.trim();
      if (line === "") return found;
      bytes += leastBytesOf(line);
      if (bytes > bytesMax) {
        const limit = `the limit is ${bytesMax} bytes (--max-request-bytes)`;
        throw new CliError(`the transaction on stdin is too large: ${limit}`, Exit.INVALID_INPUT);
      }
      found.push(parse(byteString(line)));
    }
  };
  const operation = (line: string) => parseOperation(line, explain);
  try {
    return {
      compare: await read("compares", parseCompare),
      success: await read("success requests (get, put, del)", operation),
      failure: await read("failure requests (get, put, del)", operation, true),
    };
  } finally {
    await lines.return?.();
  }
}
