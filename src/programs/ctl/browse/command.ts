/** `browse`: the terminal I/O of the key browser. */
import { CLEAR_SCREEN } from "#base";
import type { Command } from "../command.ts";
import type { Context } from "../context.ts";
import { badArgs, CliError, type CliIo, styled } from "#cli";
import { SEPARATOR_FLAG } from "../commands/tree.ts";
import { keyReaderOf, plain, prettyValue } from "#key-view";
import { Browser, type BrowseScreen } from "./browser.ts";
import { TypedReader } from "./typed.ts";

/** Enter and leave the terminal's alternate screen, with the cursor hidden. */
const ENTER = "\x1b[?1049h\x1b[?25l";
const LEAVE = "\x1b[?25h\x1b[?1049l";
/** The maximum number of lines shown for one value. */
const LINES_MAX = 10_000;
/** The maximum number of queued chunks of keyboard input. Further input is dropped. */
const TYPED_MAX = 64;

export const browse: Command = {
  usage: "[prefix] [options]",
  description:
    "The arrow keys select, right or Enter opens, left goes back, / searches, r reloads and q\n" +
    "quits. Keys are loaded as they scroll into view, without their values.",
  examples: [
    { line: "etcdctl browse", says: "browse all keys" },
    { line: "etcdctl browse /registry/", says: "browse the keys of Kubernetes" },
  ],
  flags: [SEPARATOR_FLAG],
  run: async (context, args, flags) => {
    const { io, timeoutMs } = context;
    const separator = Buffer.from(flags.text("separator"));
    if (args.length > 1) throw badArgs("browse takes at most one prefix");
    if (separator.length === 0) throw badArgs("--separator must not be empty");
    if (!io.isTerminal) throw notTerminal();
    const client = await context.client();
    const browser = new Browser({
      reader: () => keyReaderOf(client, timeoutMs),
      get: async (key) => (await client.kv.get(key, { timeoutMs })).kvs[0],
      linesOf: (pair) => [
        `modified at ${pair.modRevision}, version ${pair.version}, ${pair.value.length} bytes`,
        "",
        ...prettyValue(pair.value, plain).split("\n", LINES_MAX),
      ],
      separator,
      root: Buffer.from(args[0] ?? ""),
    });
    await browser.open();
    await runInputLoop(context, browser);
  },
};

function notTerminal(): CliError {
  return new CliError("browse needs a terminal; use `etcdctl tree` in scripts");
}

/** Runs the input loop until the user quits, and always restores the terminal. */
async function runInputLoop({ io }: Context, browser: Browser): Promise<void> {
  const typing: string[] = [];
  let wake = (): void => undefined;
  let isOver = false;
  const stopReading = io.onTyped((text) => {
    if (typing.length < TYPED_MAX) typing.push(text);
    wake();
  });
  if (stopReading === undefined) throw notTerminal();
  const unhook = io.onInterrupt(() => {
    isOver = true;
    wake();
  });
  io.stdout(ENTER);
  try {
    const reader = new TypedReader();
    for (;;) {
      // The title and the footer take one line each.
      const height = Math.max(1, heightOf(io) - 2);
      io.stdout(drawn(io, await browser.screen(height)));
      while (typing.length === 0 && !isOver) {
        const { promise, resolve } = Promise.withResolvers<void>();
        wake = resolve;
        await promise;
      }
      if (isOver) return;
      for (const typed of reader.read(typing.shift() ?? "")) {
        if (!(await browser.type(typed, height))) return;
      }
    }
  } finally {
    io.stdout(LEAVE);
    unhook();
    stopReading();
  }
}

/** The terminal's height, or 24 if it reports 0 rows because its size is unknown. */
function heightOf({ rows }: CliIo): number {
  return rows || 24;
}

function drawn(io: CliIo, { title, lines, chosen, foot }: BrowseScreen): string {
  const cut = (text: string): string =>
    text.replace(/[\t\r]/g, "  ").slice(0, (io.columns || 80) - 1);
  const body = lines.map((line, at) => (at === chosen ? styled(cut(line), "inverse") : cut(line)));
  const all = [styled(cut(title), "bold"), ...body].join("\r\n");
  return `${CLEAR_SCREEN}${all}\x1b[${heightOf(io)};1H${styled(cut(foot), "dim")}`;
}
