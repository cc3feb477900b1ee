/**
 * The syntax of cobra and pflag, which etcdctl uses: flags anywhere between the arguments,
 * `--name value` or `--name=value`, booleans alone or with `=true`, joined letters (`-iw json`),
 * and no flags after `--`. The error texts are pflag's.
 */
import { quote } from "#base";
import { type FlagSpec, HELP_FLAG } from "./flag-spec.ts";
import { FlagError, type Flags, type ParsedLine } from "./flags.ts";

/** A flag with its value, and whether the value was the following word. */
type Assignment = readonly [spec: FlagSpec, text: string, isNextWord: boolean];

/** Parses a command line into `flags`. Throws FlagError. */
export function parseFlags(words: readonly string[], flags: Flags): ParsedLine {
  const specs = [...flags.specs, HELP_FLAG];
  const args: string[] = [];
  let isHelpWanted = false;
  for (let at = 0; at < words.length; at += 1) {
    const word = words[at] as string;
    if (word === "--") {
      return { args: [...args, ...words.slice(at + 1)], dashAt: args.length, isHelpWanted };
    }
    if (!word.startsWith("-") || word === "-") {
      args.push(word);
      continue;
    }
    const next = words[at + 1];
    const found = word.startsWith("--")
      ? [longFlag(word, next, specs)]
      : shortFlags(word, next, specs);
    for (const [spec, text, isNextWord] of found) {
      if (spec === HELP_FLAG) isHelpWanted = text !== "false";
      else set(flags, spec, text);
      if (isNextWord) at += 1;
    }
  }
  return { args, dashAt: undefined, isHelpWanted };
}

function longFlag(word: string, next: string | undefined, specs: FlagSpec[]): Assignment {
  const [, name = "", value] = /^--([^=]*)(?:=(.*))?$/s.exec(word) ?? [];
  if (name === "" || name.startsWith("-")) throw new FlagError(`bad flag syntax: ${word}`);
  const spec = specs.find((one) => one.name === name);
  if (spec === undefined) throw new FlagError(`unknown flag: --${name}`);
  if (value !== undefined) return [spec, value, false];
  if (spec.kind === "bool") return [spec, "true", false];
  if (next === undefined) throw new FlagError(`flag needs an argument: --${name}`);
  return [spec, next, true];
}

function shortFlags(word: string, next: string | undefined, specs: FlagSpec[]): Assignment[] {
  const found: Assignment[] = [];
  for (let at = 1; at < word.length; at += 1) {
    const letter = word[at] as string;
    const rest = word.slice(at + 1);
    const where = `'${letter}' in -${word.slice(at)}`;
    const spec = specs.find((one) => one.short === letter);
    if (spec === undefined) throw new FlagError(`unknown shorthand flag: ${where}`);
    if (rest.startsWith("=") && rest.length > 1) return [...found, [spec, rest.slice(1), false]];
    if (spec.kind === "bool") found.push([spec, "true", false]);
    else if (rest !== "") return [...found, [spec, rest, false]];
    else if (next === undefined) throw new FlagError(`flag needs an argument: ${where}`);
    else return [...found, [spec, next, true]];
  }
  return found;
}

function set(flags: Flags, spec: FlagSpec, text: string): void {
  try {
    flags.set(spec, text);
  } catch (error) {
    const name = spec.short === undefined ? `--${spec.name}` : `-${spec.short}, --${spec.name}`;
    throw new FlagError(
      `invalid argument ${quote(text)} for "${name}" flag: ${(error as Error).message}`,
    );
  }
}
