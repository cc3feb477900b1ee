/** Selects the command that a command line names. */
import type { CommandEntry, Program } from "./program.ts";

export interface Found<Context> {
  readonly entry: CommandEntry<Context>;
  /** The command line without the command's name. */
  readonly rest: readonly string[];
}

interface Candidate<Context> {
  readonly entry: CommandEntry<Context>;
  readonly names: string[][];
}

/**
 * Finds the command whose name starts the command line. Flags may come between the words of the
 * name.
 */
export function findCommand<Context>(
  program: Program<Context>,
  words: readonly string[],
): Found<Context> | undefined {
  // A command's own flag and its value may come before the command's name, as in etcdctl. So if no
  // command is found, try again and skip the word after each unknown flag.
  return (
    commandAt(program, words, argumentPositions(program, words)) ??
    commandAt(program, words, argumentPositions(program, words, true))
  );
}

function commandAt<Context>(
  program: Program<Context>,
  words: readonly string[],
  positions: readonly number[],
): Found<Context> | undefined {
  let candidates = program.commands
    .filter(({ name }) => name !== "")
    .map((entry) => ({ entry, names: namesOf(entry) }));
  for (const [depth, position] of positions.entries()) {
    const word = words[position] as string;
    const exact = candidates.filter(({ names }) => names.some((name) => name[depth] === word));
    const isByPrefix = exact.length === 0 && program.acceptsPrefixes === true;
    candidates = isByPrefix ? byPrefix(candidates, depth, word) : exact;
    const whole = candidates.find(({ names }) => names.some((name) => name.length === depth + 1));
    if (whole !== undefined) {
      const own = new Set(positions.slice(0, depth + 1));
      return { entry: whole.entry, rest: words.filter((_, at) => !own.has(at)) };
    }
  }
  return undefined;
}

/** The positional arguments before `--`: words that are neither flags nor a known flag's value. */
export function argumentsOf(program: Program<never>, words: readonly string[]): string[] {
  return argumentPositions(program, words).map((at) => words[at] as string);
}

function namesOf(entry: CommandEntry<never>): string[][] {
  return [entry.name, ...(entry.aliases ?? [])].map((name) => name.split(" "));
}

function byPrefix<Context>(
  candidates: readonly Candidate<Context>[],
  depth: number,
  word: string,
): Candidate<Context>[] {
  const matching = candidates.filter(({ names }) =>
    names.some((name) => name[depth]?.startsWith(word)),
  );
  const meant = new Set(matching.flatMap(({ names }) => names[0]?.[depth] ?? []));
  return meant.size === 1 ? matching : [];
}

function argumentPositions(
  program: Program<never>,
  words: readonly string[],
  unknownFlagsTakeValues = false,
): number[] {
  const leading = [...(program.globalFlags ?? []), ...(program.leadingFlags ?? [])];
  const positions: number[] = [];
  for (let at = 0; at < words.length; at += 1) {
    const word = words[at] as string;
    if (word === "--") break;
    if (!word.startsWith("-") || word === "-") {
      positions.push(at);
      continue;
    }
    const spec = leading.find(({ name, short }) =>
      [`--${name}`, `-${program.syntax === "go" ? name : (short ?? "")}`].includes(word),
    );
    const isUnknown = spec === undefined && /^(--(?!help$)[^=]+|-[^h])$/.test(word);
    if (isUnknown ? unknownFlagsTakeValues : spec !== undefined && spec.kind !== "bool") at += 1;
  }
  return positions;
}
