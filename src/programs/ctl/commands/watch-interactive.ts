/** `watch -i`: reads `watch` and `progress` commands from stdin, one per line. */
import type { Watch } from "#client";
import type { Context } from "../context.ts";
import { badArgs, CliError, Exit, FlagError, Flags, parseFlags } from "#cli";
import { argify, byteString, shown } from "../txn/words.ts";
import { begin, show, WATCH_FLAGS, watchPlan } from "./watching.ts";

/**
 * Runs commands from stdin until EOF, which is reported as an error. `preset` holds the key and
 * range end from environment variables.
 */
export async function watchInteractively(
  context: Context,
  preset: readonly string[],
): Promise<void> {
  const client = await context.client();
  /**
   * The open watches. `isAsked` is set when the user types `progress`, so that the watch's next
   * progress notification is printed.
   */
  const asked: { isAsked: boolean; readonly watching: Watch }[] = [];
  const failure = Promise.withResolvers<never>();
  failure.promise.catch(() => undefined);
  const start = (words: readonly string[], line: string): void => {
    const flags = new Flags(WATCH_FLAGS);
    const { args, dashAt } = readFlags(words, flags);
    const plan = watchPlan(args, dashAt, preset);
    if (plan.keys.length === 0) throw badArgs("bad number of arguments");
    try {
      const watching = begin(client, plan, flags, true);
      const state = { isAsked: false, watching };
      asked.push(state);
      const isProgressShown = (): boolean => {
        const isShown = state.isAsked || flags.on("progress-notify");
        state.isAsked = false;
        return isShown;
      };
      show(context, watching, plan.command, isProgressShown).catch(failure.reject);
    } catch (error) {
      context.err(`Invalid command ${line} (${(error as Error).message})\n`);
    }
  };
  const lines = context.io.stdinLines()[Symbol.asyncIterator]();
  for (;;) {
    const { value: typed } = await Promise.race([lines.next(), failure.promise]);
    if (!(typed as string | undefined)?.endsWith("\n")) break;
    const line = (typed as string).slice(0, -1);
    let words: string[];
    try {
      words = argify(byteString(line)).map(shown);
    } catch (error) {
      context.err(`Invalid command ${line} (${(error as Error).message})\n`);
      continue;
    }
    if (words.length === 0) {
      context.err(`Invalid command: ${line} (watch and progress supported)\n`);
    } else if (words[0] === "progress") {
      for (const state of asked) state.isAsked = true;
      // Wait until all watches are created. One that is still pending would miss the notification.
      void Promise.allSettled(asked.map(({ watching }) => watching.created)).then(() =>
        client.requestProgress(),
      );
    } else if (words[0] !== "watch") {
      context.err(`Invalid command ${line} (only support watch)\n`);
    } else if (words.length < 2 && preset.length === 0) {
      context.err(`Invalid command ${line} (command type or key is not provided)\n`);
    } else start(words.slice(1), line);
  }
  for (const { watching } of asked) watching.cancel();
  throw new CliError("error reading watch request line: EOF", Exit.INVALID_INPUT);
}

function readFlags(words: readonly string[], flags: Flags): ReturnType<typeof parseFlags> {
  try {
    return parseFlags(words, flags);
  } catch (error) {
    if (error instanceof FlagError) throw badArgs(error.message);
    throw error;
  }
}
