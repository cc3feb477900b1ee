/** The command table entries for the v2 key commands. A command's code loads when it is run. */
import type { CtlCommandEntry } from "../command.ts";

const SUMMARIES = [
  ["get", "Prints the value of a key"],
  ["ls", "Lists a directory"],
  ["set", "Sets the value of a key"],
  ["mk", "Creates a key that does not exist yet"],
  ["update", "Changes a key that exists"],
  ["mkdir", "Creates a directory that does not exist yet"],
  ["setdir", "Creates a directory, replacing a key of that name"],
  ["updatedir", "Changes the TTL of a directory"],
  ["rm", "Deletes a key or a directory"],
  ["rmdir", "Deletes a key or an empty directory"],
  ["watch", "Waits for a change of a key"],
  ["exec-watch", "Runs a command at each change of a key"],
] as const;

export const KEY_ENTRIES_V2: readonly CtlCommandEntry[] = SUMMARIES.map(([name, summary]) => ({
  group: "Key-value",
  name,
  summary,
  load: async () => (await import("./keys.ts")).KEY_COMMANDS[name],
}));
