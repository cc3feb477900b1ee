/** Shared by `watch` and `watch -i`: argument parsing and event output. */
import type { Client, Watch, WatchBatch } from "#client";
import { badArgs, CliError, CliExit, countFlag, Exit, type Flags, switchFlag } from "#cli";
import type { Context } from "../context.ts";
import { eventName, printWatch } from "../print/watch.ts";
import { quote } from "#base";

export const WATCH_FLAGS = [
  switchFlag("interactive", "read watch and progress commands from stdin", "i"),
  switchFlag("prefix", "watch all keys with this prefix"),
  switchFlag("prev-kv", "also print the previous key-value pair"),
  switchFlag("progress-notify", "print periodic progress notifications while there are no events"),
  countFlag("rev", 0, "revision to start watching from"),
];

const BAD_COUNT = "bad number of arguments";

/** What to watch, and what to run at each event. */
export interface WatchPlan {
  readonly keys: readonly string[];
  readonly command: readonly string[];
}

/**
 * Parses the arguments of `watch`. `preset` holds the key and range end from environment variables.
 * Throws CliError with etcdctl's messages.
 */
export function watchPlan(
  args: readonly string[],
  dashAt: number | undefined,
  preset: readonly string[],
): WatchPlan {
  if (dashAt !== undefined && dashAt === args.length) {
    throw badArgs(`${BAD_COUNT} (found separator --, but no commands)`);
  }
  const own = args.slice(0, dashAt);
  const command = dashAt === undefined ? [] : args.slice(dashAt);
  if (preset.length > 0 && own.length > 0) {
    throw badArgs(`${BAD_COUNT} (found conflicting environment key)`);
  }
  return { keys: [...preset, ...own], command };
}

/** Starts a watch on the given keys. Throws CliError if the arguments are invalid. */
export function begin(client: Client, { keys }: WatchPlan, flags: Flags, wantsProgress = false) {
  const [key, rangeEnd] = keys;
  if (key === undefined) throw badArgs(BAD_COUNT);
  const prefix = flags.on("prefix");
  const isRange = keys.length === 2;
  if (isRange && prefix) throw badArgs("`range_end` and `--prefix` are mutually exclusive");
  return client.watch(Buffer.from(key, "utf8"), {
    prefix,
    rangeEnd: isRange ? rangeEnd : undefined,
    startRevision: Math.max(0, flags.count("rev")),
    prevKv: flags.on("prev-kv"),
    progressNotify: wantsProgress || flags.on("progress-notify"),
  });
}

/**
 * Prints a watch's events until the watch ends. A progress notification is printed only if
 * `isProgressShown` returns true.
 */
export async function show(
  context: Context,
  watching: Watch,
  command: readonly string[],
  isProgressShown: () => boolean,
): Promise<void> {
  try {
    for await (const batch of watching) {
      if (batch.kind === "progress") {
        if (!isProgressShown()) continue;
        context.out(`progress notify: ${batch.header.revision}\n`);
      }
      context.print(printWatch(batch, context));
      if (command.length > 0) await runForEach(context, batch, command);
    }
  } catch (error) {
    if (error instanceof CliError) throw error;
    const { message, compactRevision = 0 } = error as Error & { compactRevision?: number };
    context.err(`watch was canceled (${message})\n`);
    const none = { clusterId: 0n, memberId: 0n, revision: 0, raftTerm: 0 };
    const header = await watching.created.catch(() => none);
    const end = { compactRevision, reason: "" };
    context.print(printWatch({ header: { ...header, revision: 0 }, events: [], end }, context));
  }
}

async function runForEach(
  context: Context,
  { header, events }: WatchBatch,
  command: readonly string[],
): Promise<void> {
  for (const event of events) {
    const { error } = await context.io.start(command, {
      ETCD_WATCH_REVISION: String(header.revision),
      ETCD_WATCH_EVENT_TYPE: quote(eventName(event)),
      ETCD_WATCH_KEY: quote(event.kv.key),
      ETCD_WATCH_VALUE: quote(event.kv.value),
    }).ended;
    if (error === undefined) continue;
    const words = command.map((word) => quote(word)).join(" ");
    context.err(`command [${words}] error (${error})\n`);
    throw new CliExit(Exit.ERROR);
  }
}
