/** The `get` command, which reads a key or a range of keys (CT-01). */
import { allowsColors } from "#base";
import type { GetRequest } from "#client";
import { badArgs, CliError, countFlag, Exit, type Flags, switchFlag, textFlag } from "#cli";
import type { Command } from "../command.ts";
import { printRange } from "../print/kv.ts";
import { checkSpanFlags, spanOf } from "./spans.ts";

/** Shared by the `get` command and the `get` operation of `txn`. */
export const GET_FLAGS = [
  textFlag("consistency", "l", "linearizable (l) or serializable (s)", ["l", "s"]),
  switchFlag("count-only", "get only the count; needs --write-out=fields"),
  switchFlag("from-key", "get all keys greater than or equal to the key, in byte order"),
  switchFlag("keys-only", "get only the keys"),
  countFlag("limit", 0, "maximum number of results"),
  countFlag("max-create-rev", 0, "only keys created at this revision or before"),
  countFlag("max-mod-rev", 0, "only keys modified at this revision or before"),
  countFlag("min-create-rev", 0, "only keys created at this revision or later"),
  countFlag("min-mod-rev", 0, "only keys modified at this revision or later"),
  textFlag("order", "", "sort order: ASCEND or DESCEND", ["ASCEND", "DESCEND"]),
  switchFlag("prefix", "get all keys with this prefix"),
  switchFlag("print-value-only", "print only the values; needs --write-out=simple"),
  countFlag("rev", 0, "read at this revision"),
  textFlag("sort-by", "", "field to sort by", ["CREATE", "KEY", "MODIFY", "VALUE", "VERSION"]),
  switchFlag("stream", "receive large ranges in chunks"),
];

export const get: Command = {
  usage: "[options] <key> [range_end]",
  examples: [
    { line: "etcdctl get greeting", says: "get one key" },
    { line: "etcdctl get --prefix services/ --keys-only", says: "get all keys under services/" },
    { line: "etcdctl get a c", says: "get the keys from a up to, but not including, c" },
    { line: "etcdctl get greeting --rev=42", says: "get the key as of revision 42" },
    {
      line: "etcdctl get --prefix config/ -w pretty",
      says: "pretty-print JSON and protobuf values",
    },
  ],
  flags: GET_FLAGS,
  run: async (context, args, flags) => {
    const { key, request } = getRequest(args, flags);
    const client = await context.client();
    const options = { ...request, timeoutMs: context.timeoutMs };
    const answer = await (flags.on("stream")
      ? client.kv.getStream(key, options).catch(explainStream)
      : client.kv.get(key, options));
    if (flags.on("count-only") && context.format !== "fields") {
      throw badArgs("--count-only is only for `--write-out=fields`");
    }
    const isValueOnly = flags.on("print-value-only");
    if (isValueOnly && context.format !== "simple") {
      throw badArgs("print-value-only is only for `--write-out=simple`");
    }
    const style = { isHex: context.isHex, minor: context.minor, isValueOnly };
    const printable = printRange(answer, style);
    if (context.format !== "pretty") return context.print(printable);
    const { prettyRange } = await import("#key-view");
    const pretty = (): string =>
      prettyRange(
        answer,
        context.io.isTerminal && allowsColors(context.io.env),
        flags.on("keys-only"),
      );
    context.print({ ...printable, pretty });
  },
};

/** gRPC's code for a method that the server does not have. */
const UNIMPLEMENTED = 12;

function explainStream(error: Error & { code?: number }): never {
  const isMissing = error.code === UNIMPLEMENTED && !error.message.includes("custom sort");
  if (!isMissing || error.message.includes("revision filters")) throw error;
  throw new CliError(
    `the server has no RangeStream, which was added in etcd 3.7 (${error.message}); ` +
      "leave --stream out",
    Exit.ERROR,
    error,
  );
}

const TARGETS: Readonly<Record<string, GetRequest["sortTarget"]>> = {
  "": "key",
  CREATE: "create",
  KEY: "key",
  MODIFY: "mod",
  VALUE: "value",
  VERSION: "version",
};
const ORDERS: Readonly<Record<string, GetRequest["sortOrder"]>> = {
  "": "none",
  ASCEND: "ascend",
  DESCEND: "descend",
};

/** Builds the request from the arguments. Throws CliError with etcdctl's messages. */
export function getRequest(
  args: readonly string[],
  flags: Flags,
): { readonly key: string; readonly request: GetRequest } {
  const [key] = args;
  if (key === undefined) {
    throw badArgs("get command needs one argument as key and an optional argument as range_end");
  }
  checkSpanFlags(flags);
  if (flags.on("keys-only") && flags.on("count-only")) {
    throw badArgs("`--keys-only` and `--count-only` cannot be set at the same time, choose one");
  }
  const serializable = isSerializable(flags.text("consistency"));
  const span = spanOf(args, flags);
  const sortOrder = ORDERS[flags.text("order").toUpperCase()];
  if (sortOrder === undefined) throw badFeature(`bad sort order ${flags.text("order")}`);
  const sortTarget = TARGETS[flags.text("sort-by").toUpperCase()];
  if (sortTarget === undefined) throw badFeature(`bad sort target ${flags.text("sort-by")}`);
  const request = {
    ...span,
    ...revisionBounds(flags),
    serializable,
    sortOrder,
    sortTarget,
    limit: Math.max(0, flags.count("limit")),
    revision: Math.max(0, flags.count("rev")),
    keysOnly: flags.on("keys-only"),
    countOnly: flags.on("count-only"),
  };
  return { key, request };
}

function revisionBounds(flags: Flags): GetRequest {
  const at = (name: string): number => Math.max(0, flags.count(name));
  const bounds = {
    minCreateRevision: at("min-create-rev"),
    maxCreateRevision: at("max-create-rev"),
    minModRevision: at("min-mod-rev"),
    maxModRevision: at("max-mod-rev"),
  };
  if (bounds.maxCreateRevision > 0 && bounds.minCreateRevision > bounds.maxCreateRevision) {
    const { minCreateRevision: lo, maxCreateRevision: hi } = bounds;
    throw badFeature(`getMinCreateRev(=${lo}) > getMaxCreateRev(=${hi})`);
  }
  if (bounds.maxModRevision > 0 && bounds.minModRevision > bounds.maxModRevision) {
    const { minModRevision: lo, maxModRevision: hi } = bounds;
    throw badFeature(`getMinModRev(=${lo}) > getMaxModRev(=${hi})`);
  }
  return bounds;
}

/** Parses `--consistency` for `get` and `member list`. */
export function isSerializable(text: string): boolean {
  if (text !== "s" && text !== "l") throw badFeature(`unknown consistency flag "${text}"`);
  return text === "s";
}

function badFeature(message: string): CliError {
  return new CliError(message, Exit.BAD_FEATURE);
}
