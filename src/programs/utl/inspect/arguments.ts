/** The part of the command line that `dump` and `diff` share. */
import { statSync } from "node:fs";
import { badArgs, type Flags, type FlagSpec, pathFlag, textFlag } from "#cli";
import { prefixSpan, type UndoRange } from "#undo";
import type { Source } from "./member-files.ts";

export const SOURCE_FLAGS: readonly FlagSpec[] = [
  textFlag("prefix", "", "only the keys with this prefix"),
  {
    ...pathFlag("wal-dir", "", "the member's --wal-dir; once for each data directory, in order"),
    kind: "repeated",
  },
];

export function readSpan(flags: Flags): UndoRange {
  return prefixSpan(Buffer.from(flags.text("prefix")));
}

/** Pairs each data directory in `paths` with its --wal-dir. Throws if a path does not exist. */
export function readSources(paths: readonly string[], flags: Flags): Source[] {
  const wals = [...flags.repeated("wal-dir")];
  const directories = paths.filter((path) => statSync(path).isDirectory());
  if (wals.length > 0 && wals.length !== directories.length) {
    throw badArgs("give --wal-dir once for each data directory, or not at all");
  }
  return paths.map((path) => ({
    path,
    walDirectory: directories.includes(path) ? wals.shift() : undefined,
  }));
}
