/** Parses the flags' string values into typed values, by the rules in the flag table. */
import { normalize, resolve } from "node:path";
import { mistypedPath, unexpandedPath } from "#base";
import type { Settings } from "./command-line.ts";
import { ConfigError } from "./config-error.ts";
import { FLAG_BY_NAME, type Flag, type FlagName, FLAGS, type Flags } from "./flag-table.ts";
import { type FlagValue, readValue } from "./flag-value.ts";

export interface ParsedFlags {
  readonly flags: Flags;
  /** Whether the user set the flag, even to its default or to nothing. */
  readonly isSet: (name: FlagName) => boolean;
}

/** Converts the values in `given`, which must have passed `isValue`. Throws ConfigError. */
export function parseFlags(given: Settings, warnings: string[]): ParsedFlags {
  const texts = underCurrentNames(given, warnings);
  const flags: Record<string, FlagValue> = {};
  for (const flag of FLAGS) {
    const text = texts.get(flag.name);
    flags[flag.name] =
      text === undefined ? parse(flag, flag.default) : validate(flag, text, warnings);
  }
  return { flags: flags as Flags, isSet: (name) => texts.has(name) };
}

function underCurrentNames(given: Settings, warnings: string[]): Settings {
  const texts: Settings = new Map();
  for (const [name, text] of given) {
    const current = FLAG_BY_NAME.get(name)?.replacedBy;
    if (current === undefined) {
      texts.set(name, text);
    } else if (given.has(current)) {
      warnings.push(`--${name} is ignored because --${current} is also set`);
    } else {
      texts.set(current, text);
      // Skip the deprecation warning for a flag that already gets one for having no effect.
      if (FLAG_BY_NAME.get(current)?.ignored !== undefined) continue;
      warnings.push(`--${name} is deprecated: use --${current}`);
    }
  }
  return texts;
}

function parse(flag: Flag, text: string): FlagValue {
  return readValue(flag, text) as FlagValue;
}

function validate(flag: Flag, text: string, warnings: string[]): FlagValue {
  const { name, choices, ignored, unsupported } = flag;
  const value = parse(flag, text);
  if (text !== "" && String(value) !== String(parse(flag, flag.default))) {
    if (ignored !== undefined) warnings.push(`--${name} has no effect: ${ignored}`);
    if (unsupported !== undefined) {
      throw new ConfigError(`--${name} is not supported: ${unsupported}; remove the flag`);
    }
  }
  if (choices?.includes(text) === false) {
    throw new ConfigError(`invalid --${name} "${text}": choose ${choices.join(" or ")}`);
  }
  const mistake = flag.createsPath ? mistypedPath(text) : undefined;
  if (mistake !== undefined) throw new ConfigError(`--${name} takes a local path, but ${mistake}`);
  if (flag.path !== undefined) {
    const check = (path: string): string => checkPath(name, path, warnings);
    return typeof value === "string" ? check(value) : (value as readonly string[]).map(check);
  }
  if (typeof value !== "number") return value;
  if (value <= 0 && flag.positive) throw new ConfigError(`--${name} must be >0 (set to ${text})`);
  if (value <= 0 && flag.zeroIsDefault) return parse(flag, flag.default);
  if (value > (flag.maximum ?? value)) {
    throw new ConfigError(`--${name} must be at most ${flag.maximum} (set to ${text})`);
  }
  if (flag.atLeast === undefined) return value;
  const minimum = parse(flag, flag.atLeast) as number;
  if (value < minimum) warnings.push(`--${name} increased to its minimum, ${flag.atLeast}`);
  return Math.max(value, minimum);
}

function checkPath(name: string, path: string, warnings: string[]): string {
  const warning = unexpandedPath(name, path, resolve);
  if (warning !== undefined) warnings.push(warning);
  // Such a path must keep working if the working directory is removed.
  return `${normalize(path)}/`.startsWith("../") ? resolve(path) : path;
}
