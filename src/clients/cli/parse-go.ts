/**
 * The syntax of Go's flag package: one dash or two, `-name value` or `-name=value`, a boolean's
 * value only after `=`, and no flags after the first argument. The error texts are Go's.
 */
import { quote } from "#base";
import type { FlagSpec } from "./flag-spec.ts";
import { FlagError, type Flags, type ParsedLine } from "./flags.ts";

/** Parses a command line into `flags`. Throws FlagError. */
export function parseGoFlags(words: readonly string[], flags: Flags): ParsedLine {
  let at = 0;
  for (; at < words.length; at += 1) {
    const word = words[at] as string;
    if (word === "--") return { args: words.slice(at + 1), dashAt: 0, isHelpWanted: false };
    if (!word.startsWith("-") || word === "-") break;
    const [, name, inline] = /^--?([^-=][^=]*)(?:=(.*))?$/s.exec(word) ?? [];
    if (name === undefined) throw new FlagError(`bad flag syntax: ${word}`);
    const spec = flags.specs.find((one) => one.name === name);
    if (spec === undefined) {
      if (name === "help" || name === "h") {
        return { args: [], dashAt: undefined, isHelpWanted: true };
      }
      throw new FlagError(`flag provided but not defined: -${name}`);
    }
    const isInNextWord = inline === undefined && spec.kind !== "bool";
    if (isInNextWord) at += 1;
    const text = isInNextWord ? words[at] : (inline ?? "true");
    if (text === undefined) throw new FlagError(`flag needs an argument: -${name}`);
    set(flags, spec, text);
  }
  return { args: words.slice(at), dashAt: undefined, isHelpWanted: false };
}

function set(flags: Flags, spec: FlagSpec, text: string): void {
  try {
    flags.set(spec, text);
  } catch (error) {
    const what =
      spec.kind === "bool" ? `boolean value ${quote(text)} for` : `value ${quote(text)} for flag`;
    throw new FlagError(`invalid ${what} -${spec.name}: parse error`, { cause: error });
  }
}
