/** The key commands of `ETCDCTL_API=2`, with etcdctl's flags, output and exit codes. */
import { CliExit, countFlag, type FlagSpec, type Flags, switchFlag, textFlag } from "#cli";
import { untilInterrupted } from "../check-load.ts";
import type { Command } from "../command.ts";
import type { Context } from "../context.ts";
import { V2_FLAGS } from "./flags.ts";
import { type KeyResponse, type KeysClient, type Parameters, withKeys } from "./keys-client.ts";
import { keyResponseText, listingText } from "./print-keys.ts";

const TTL = countFlag("ttl", 0, "time to live in seconds");
const SORT = switchFlag("sort", "sort by key");
const QUORUM = switchFlag(
  "quorum",
  "read linearizably instead of from the member's own state",
  "q",
);
const AFTER_INDEX = countFlag("after-index", 0, "start with the first change after this index");
const WATCH_RECURSIVE = switchFlag("recursive", "also watch everything below the key", "r");

interface Run {
  readonly context: Context;
  readonly flags: Flags;
  readonly args: readonly string[];
  readonly key: string;
  readonly keys: KeysClient;
}

function command(
  help: { usage: string; example: string; says: string; needsKey?: false },
  ownFlags: readonly FlagSpec[],
  run: (run: Run) => Promise<void>,
): Command {
  return {
    usage: `[options] ${help.usage}`,
    description: "Uses the v2 API, which the server offers with --enable-v2.",
    examples: [{ line: `ETCDCTL_API=2 etcdctl ${help.example}`, says: help.says }],
    flags: [...V2_FLAGS, ...ownFlags],
    run: (context, args, flags) => {
      if (args.length === 0 && help.needsKey !== false) throw badArguments(context, "key required");
      return withKeys(context, flags, (keys) =>
        run({ context, flags, args, key: args[0] ?? "/", keys }),
      );
    },
  };
}

function badArguments(context: Context, message: string): CliExit {
  context.err(`Error:  ${message}\n`);
  return new CliExit(1);
}

function print({ context, flags }: Run, response: KeyResponse): void {
  const format = flags.text("output");
  if (response.node.dir !== true || format !== "simple")
    context.out(keyResponseText(response, format));
}

async function write(run: Run, method: string, parameters: Parameters): Promise<void> {
  const { context, flags, args, keys, key } = run;
  const value =
    parameters["dir"] === true ? undefined : (args[1] ?? (await context.io.readStdin()));
  if (Buffer.isBuffer(value) && value.length === 0) throw badArguments(context, "value required");
  const ttl = flags.count("ttl") > 0 ? flags.count("ttl") : undefined;
  print(run, await keys.request(method, key, { ...parameters, value, ttl }));
}

/** The conditions of a compare-and-swap or compare-and-delete. */
function conditions(flags: Flags, prefix: string): Parameters {
  return {
    prevValue: flags.text(`${prefix}-value`) || undefined,
    prevIndex: flags.count(`${prefix}-index`) || undefined,
  };
}

function conditionFlags(prefix: string): FlagSpec[] {
  return [
    textFlag(`${prefix}-value`, "", "only if the key has this value"),
    countFlag(`${prefix}-index`, 0, "only if the key has this modified index"),
  ];
}

/** Calls `onEvent` for each change until it returns false, or until Ctrl-C. */
async function watch(run: Run, onEvent: (event: KeyResponse) => boolean): Promise<void> {
  const { context, flags, keys, key } = run;
  const { signal, end } = untilInterrupted(context);
  const after = flags.count("after-index");
  const options = { recursive: flags.on("recursive"), waitIndex: after && after + 1, signal };
  try {
    for await (const event of keys.watch(key, options)) if (!onEvent(event)) return;
  } finally {
    end();
  }
}

async function execWatch(run: Run): Promise<void> {
  const { context, args } = run;
  if (args.length < 2) throw badArguments(context, "key and command to exec required");
  // The arguments are "key -- command", or in the older syntax "-- command key".
  const isKeyFirst = context.dashAt === 1;
  const words = isKeyFirst ? args.slice(1) : args.slice(0, -1);
  const key = args.at(isKeyFirst ? 0 : -1) as string;
  await watch({ ...run, key }, ({ action, node }) => {
    if (node.dir === true) {
      context.err(`Ignored dir ${node.key} change\n`);
      return true;
    }
    const child = context.io.start(words, {
      ETCD_WATCH_ACTION: action,
      ETCD_WATCH_MODIFIED_INDEX: String(node.modifiedIndex),
      ETCD_WATCH_KEY: node.key ?? "",
      ETCD_WATCH_VALUE: node.value ?? "",
    });
    void child.ended.then(
      ({ error }) => error !== undefined && context.err(`${words[0]}: ${error}\n`),
    );
    return true;
  });
}

export const KEY_COMMANDS = {
  get: command(
    { usage: "<key>", example: "get /app/color", says: "print a value" },
    [SORT, QUORUM],
    async (run) => {
      const response = await run.keys.request("GET", run.key, { quorum: run.flags.on("quorum") });
      if (response.node.dir !== true) return print(run, response);
      run.context.err(`${response.node.key ?? ""}: is a directory\n`);
      throw new CliExit(1);
    },
  ),
  ls: command(
    { usage: "[key]", example: "ls -r /app", says: "list a tree", needsKey: false },
    [
      SORT,
      QUORUM,
      switchFlag("recursive", "list everything below the key", "r"),
      switchFlag("p", "append a slash to directories", "p"),
    ],
    async ({ context, flags, keys, key }) => {
      const parameters = {
        recursive: flags.on("recursive"),
        sorted: flags.on("sort"),
        quorum: flags.on("quorum"),
      };
      const response = await keys.request("GET", key, parameters);
      const format = flags.text("output");
      context.out(
        format === "simple"
          ? listingText(response.node, flags.on("p"))
          : keyResponseText(response, format),
      );
    },
  ),
  set: command(
    { usage: "<key> [value]", example: "set /app/color blue", says: "create or replace a key" },
    [TTL, ...conditionFlags("swap-with")],
    (run) => write(run, "PUT", conditions(run.flags, "swap-with")),
  ),
  mk: command(
    { usage: "<key> [value]", example: "mk --ttl 30 /leader me", says: "fail if the key exists" },
    [TTL, switchFlag("in-order", "create a key with the next number in the directory <key>")],
    (run) =>
      run.flags.on("in-order") ? write(run, "POST", {}) : write(run, "PUT", { prevExist: false }),
  ),
  update: command(
    {
      usage: "<key> [value]",
      example: "update /app/color red",
      says: "fail if the key is missing",
    },
    [TTL],
    (run) => write(run, "PUT", { prevExist: true }),
  ),
  mkdir: command(
    { usage: "<key>", example: "mkdir /app", says: "create a directory" },
    [TTL],
    (run) => write(run, "PUT", { dir: true, prevExist: false }),
  ),
  setdir: command(
    { usage: "<key>", example: "setdir /app", says: "create a directory" },
    [TTL],
    (run) => write(run, "PUT", { dir: true }),
  ),
  updatedir: command(
    { usage: "<key>", example: "updatedir --ttl 60 /app", says: "change a directory's TTL" },
    [TTL],
    (run) => write(run, "PUT", { dir: true, prevExist: true }),
  ),
  rm: command(
    { usage: "<key>", example: "rm -r /app", says: "delete a tree" },
    [
      switchFlag("dir", "also delete an empty directory"),
      switchFlag("recursive", "also delete a directory with everything in it", "r"),
      ...conditionFlags("with"),
    ],
    async (run) => {
      const { flags, keys, key } = run;
      const parameters = { dir: flags.on("dir"), recursive: flags.on("recursive") };
      print(
        run,
        await keys.request("DELETE", key, { ...parameters, ...conditions(flags, "with") }),
      );
    },
  ),
  rmdir: command(
    { usage: "<key>", example: "rmdir /app", says: "delete an empty directory" },
    [],
    async (run) => print(run, await run.keys.request("DELETE", run.key, { dir: true })),
  ),
  watch: command(
    { usage: "<key>", example: "watch -f -r /app", says: "print every change below /app" },
    [switchFlag("forever", "keep watching until Ctrl-C", "f"), AFTER_INDEX, WATCH_RECURSIVE],
    (run) =>
      watch(run, (event) => {
        if (event.node.dir === true) return true;
        if (run.flags.on("recursive")) run.context.out(`[${event.action}] ${event.node.key}\n`);
        print(run, event);
        return run.flags.on("forever");
      }),
  ),
  "exec-watch": command(
    {
      usage: "<key> -- <command> [args...]",
      example: "exec-watch /app/color -- ./reload",
      says: "run a command at each change",
    },
    [AFTER_INDEX, WATCH_RECURSIVE],
    execWatch,
  ),
} as const;
