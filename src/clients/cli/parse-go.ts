/**
 * The syntax of Go's flag package: one dash or two, `-name value` or `-name=value`, a boolean's
 * value only after `=`, and no flags after the first argument. The error texts begin as Go's do.
 */
import { errorText, quote } from "#base";
import { FlagError, type Flags, type ParsedLine } from "./flags.ts";

/** Calls `set` for each flag of a command line, in order. Throws FlagError. */
export function scanGoFlags<Flag extends { readonly kind: string }>(
  words: readonly string[],
  find: (name: string) => Flag | undefined,
  set: (flag: Flag, text: string) => void,
): ParsedLine {
  let at = 0;
  for (; at < words.length; at += 1) {
    const word = words[at] as string;
    if (word === "--") return { args: words.slice(at + 1), dashAt: 0, isHelpWanted: false };
    if (!word.startsWith("-") || word === "-") break;
    const [, name, inline] = /^--?([^-=][^=]*)(?:=(.*))?$/s.exec(word) ?? [];
    if (name === undefined) throw new FlagError(`bad flag syntax: ${word}`);
    const flag = find(name);
    if (flag === undefined) {
      if (name === "help" || name === "h") {
        return { args: [], dashAt: undefined, isHelpWanted: true };
      }
      throw new FlagError(`flag provided but not defined: -${name}`);
    }
    const isInNextWord = inline === undefined && flag.kind !== "bool";
    if (isInNextWord) at += 1;
    const text = isInNextWord ? words[at] : (inline ?? "true");
    if (text === undefined) throw new FlagError(`flag needs an argument: -${name}`);
    set(flag, text);
  }
  return { args: words.slice(at), dashAt: undefined, isHelpWanted: false };
}

/** Parses a command line into `flags`. Throws FlagError. */
export function parseGoFlags(words: readonly string[], flags: Flags): ParsedLine {
  const find = (name: string) => flags.specs.find((one) => one.name === name);
  return scanGoFlags(words, find, (spec, text) => {
    try {
      flags.set(spec, text);
    } catch (error) {
      const what =
        spec.kind === "bool" ? `boolean value ${quote(text)} for` : `value ${quote(text)} for flag`;
      throw new FlagError(`invalid ${what} -${spec.name}: ${errorText(error)}`, { cause: error });
    }
  });
}
