/** A program's commands and flags, in the form that the completion script generators use. */
import { type FlagSpec, HELP_FLAG } from "../flag-spec.ts";
import type { CommandEntry, Program } from "../program.ts";

interface Completed {
  readonly entry: CommandEntry<never>;
  readonly flags: readonly FlagSpec[];
}

/** Every command with its own flags, and the global flags. */
export interface CompletionTable {
  /** The program's name, and the `holdfast` subcommand that also runs it. */
  readonly name: string;
  readonly verb: string | undefined;
  readonly takesPaths: boolean;
  readonly commands: readonly Completed[];
  readonly globals: readonly FlagSpec[];
}

export async function completionTable(program: Program<never>): Promise<CompletionTable> {
  const entries = program.commands.filter(({ isHidden }) => isHidden !== true);
  const commands = await Promise.all(
    entries.map(async (entry) => ({ entry, flags: (await entry.load()).flags })),
  );
  const { name, verb, takesPaths = false, globalFlags = [] } = program;
  return { name, verb, takesPaths, commands, globals: [...globalFlags, HELP_FLAG] };
}

/** Maps each command prefix to the words that may follow it: "" -> get, lease; "lease" -> grant. */
export function partsOf({ commands }: CompletionTable): ReadonlyMap<string, ReadonlySet<string>> {
  const parts = new Map<string, Set<string>>();
  for (const { entry } of commands) {
    const words = entry.name.split(" ");
    words.forEach((word, at) => {
      const before = words.slice(0, at).join(" ");
      const known = parts.get(before) ?? new Set<string>();
      parts.set(before, known.add(word));
    });
  }
  return parts;
}

/** The flags as a user types them: `--rev`, `-w`. */
export function spellings(flags: readonly FlagSpec[]): string[] {
  return flags.flatMap(({ name, short }) => [
    `--${name}`,
    ...(short === undefined ? [] : [`-${short}`]),
  ]);
}

/**
 * The flags that take a value, global or of any command. Completion treats the word after such a
 * flag as its value.
 */
export function valueFlags({ commands, globals }: CompletionTable): string[] {
  const all = [...globals, ...commands.flatMap(({ flags }) => flags)];
  return [...new Set(spellings(all.filter(({ kind }) => kind !== "bool")))].toSorted();
}

/** The flags, global or of any command, whose value is a file path. */
export function pathFlags({ commands, globals }: CompletionTable): string[] {
  const all = [...globals, ...commands.flatMap(({ flags }) => flags)];
  return [...new Set(spellings(all.filter(({ isPath }) => isPath === true)))];
}

/**
 * Returns `[command, flag as typed, values]` for each flag that has a list of values to offer. The
 * command is "" for a global flag.
 */
export function knownValues({ commands, globals }: CompletionTable): [string, string, string[]][] {
  const of = (name: string, flags: readonly FlagSpec[]): [string, string, string[]][] =>
    flags.flatMap((flag) =>
      flag.values === undefined
        ? []
        : spellings([flag]).map((typed): [string, string, string[]] => [
            name,
            typed,
            [...(flag.values ?? [])],
          ]),
    );
  return [...of("", globals), ...commands.flatMap(({ entry, flags }) => of(entry.name, flags))];
}
