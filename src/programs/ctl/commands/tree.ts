/** `tree`: shows the keys as a tree, with counts and sizes. */
import { badArgs, countFlag, switchFlag, textFlag } from "#cli";
import type { Command } from "../command.ts";
import { keyReaderOf } from "#key-view";
import { writeTree } from "../keys/tree.ts";

const LINES_MAX = 10_000;

export const SEPARATOR_FLAG = textFlag("separator", "/", "separator between the parts of a key");

export const tree: Command = {
  usage: "[prefix] [options]",
  description:
    "Keys are read in pages, without their values unless --sizes is given, all at one revision.\n" +
    `At most ${LINES_MAX} lines are printed.`,
  examples: [
    { line: "etcdctl tree", says: "show the top levels of the key space" },
    {
      line: "etcdctl tree /registry/ --depth=2 --sizes",
      says: "find out which keys take up space",
    },
  ],
  flags: [
    countFlag("depth", 3, "number of levels to expand; deeper keys are only counted"),
    SEPARATOR_FLAG,
    switchFlag("sizes", "also show key and value sizes; reads every value once per level"),
  ],
  run: async (context, args, flags) => {
    const depth = flags.count("depth");
    const separator = Buffer.from(flags.text("separator"));
    if (args.length > 1) throw badArgs("tree takes at most one prefix");
    if (depth < 1) throw badArgs("--depth must be at least 1");
    if (separator.length === 0) throw badArgs("--separator must not be empty");
    context.requireFormat("simple");
    const reader = keyReaderOf(await context.client(), context.timeoutMs);
    await writeTree(
      reader,
      Buffer.from(args[0] ?? ""),
      {
        separator,
        depth,
        linesMax: LINES_MAX,
        bytesOf: flags.on("sizes") ? reader.bytes : undefined,
      },
      (line) => context.out(`${line}\n`),
    );
  },
};
