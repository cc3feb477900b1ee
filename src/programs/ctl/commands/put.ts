/** The `put` command, which writes one key (CT-02). */
import type { PutRequest } from "#client";
import { badArgs, type Flags, parseInt64, switchFlag, textFlag } from "#cli";
import type { Command } from "../command.ts";
import type { Context } from "../context.ts";
import { printPut } from "../print/kv.ts";

/** Shared by the `put` command and the `put` operation of `txn`. */
export const PUT_FLAGS = [
  switchFlag("ignore-lease", "keep the key's current lease"),
  switchFlag("ignore-value", "keep the key's current value"),
  textFlag("lease", "0", "ID of the lease to attach the key to, in hexadecimal"),
  switchFlag("prev-kv", "print the previous key-value pair"),
];

export const put: Command = {
  usage: "[options] <key> [value]",
  description:
    "Without a value argument, the value is read from stdin. Put `--` before a value with a\n" +
    "dash: put <key> -- <value>.",
  examples: [
    { line: "etcdctl put greeting hello", says: "write one key" },
    { line: "etcdctl put config/app < app.json", says: "store a file as the value" },
    { line: "etcdctl put worker/7 up --lease=694d5765fc71500b", says: "attach the key to a lease" },
    { line: "etcdctl put -- --odd-key value", says: "write a key that starts with a dash" },
  ],
  flags: PUT_FLAGS,
  run: async (context, args, flags) => {
    const [key, given] = args;
    const request = putRequest(args, flags);
    const value = flags.on("ignore-value") ? "" : (given ?? (await valueFromStdin(context)));
    const client = await context.client();
    const { timeoutMs } = context;
    const answer = await client.kv.put(key as string, value, { ...request, timeoutMs });
    context.print(printPut(answer, context));
  },
};

const WHAT_IT_NEEDS = "put command needs 1 argument and input from stdin or 2 arguments";

/** Builds the request, except for the value. Throws CliError with etcdctl's messages. */
export function putRequest(args: readonly string[], flags: Flags): PutRequest {
  if (args.length === 0) throw badArgs(WHAT_IT_NEEDS);
  const ignoreValue = flags.on("ignore-value");
  if (ignoreValue && args.length > 1) {
    throw badArgs("put command needs only 1 argument when 'ignore-value' is set");
  }
  const lease = leaseOf(flags.text("lease"));
  return { lease, prevKv: flags.on("prev-kv"), ignoreValue, ignoreLease: flags.on("ignore-lease") };
}

/** The value for a `put` inside `txn`. It must be an argument, and cannot come from stdin. */
export function valueOfTxnPut(args: readonly string[], request: PutRequest): string {
  if (request.ignoreValue === true) return "";
  const value = args[1];
  if (value === undefined) throw badArgs(WHAT_IT_NEEDS);
  return value;
}

async function valueFromStdin(context: Context): Promise<Buffer> {
  const value = await context.io.readStdin(context.requestBytesMax);
  if (value.length === 0) throw badArgs(WHAT_IT_NEEDS);
  return value;
}

function leaseOf(text: string): bigint {
  try {
    return parseInt64(text, 16);
  } catch (error) {
    throw badArgs(`bad lease ID (${(error as Error).message}), expecting ID in Hex`);
  }
}
