/** Declarations of flags, and shorthands for the common kinds. */

/**
 * The type of a flag's value. `list` and `repeated` both collect several values, but only `list`
 * splits them at commas.
 */
export type FlagKind = "bool" | "string" | "int" | "duration" | "list" | "repeated";

export interface FlagSpec {
  readonly name: string;
  /** One letter, without its dash. */
  readonly short?: string;
  readonly kind: FlagKind;
  /** The default as it would be typed: "false", "0", "5s"; "" for none. */
  readonly initial: string;
  readonly help: string;
  /** Values offered by shell completion. The command itself validates the value. */
  readonly values?: readonly string[];
  /** The value's placeholder in help, if the default for its kind does not fit. */
  readonly valueName?: string;
  /** Whether the value is a path. If so, help shows it as a path and shells complete file names. */
  readonly isPath?: boolean;
  /** Whether the command fails if this flag is missing. */
  readonly isRequired?: boolean;
  /**
   * Whether a second, different value is an error. Otherwise the last value wins, or is appended if
   * the flag is a list.
   */
  readonly isSingle?: boolean;
  /** Whether the duration accepts only Go's units, and so no days, weeks or years. */
  readonly hasGoUnits?: boolean;
}

/** A boolean flag that is off by default. */
export function switchFlag(name: string, help: string, short?: string): FlagSpec {
  const flag = { name, kind: "bool", initial: "false", help } as const;
  return short === undefined ? flag : { ...flag, short };
}

export function textFlag(
  name: string,
  initial: string,
  help: string,
  values?: readonly string[],
): FlagSpec {
  const flag = { name, kind: "string", initial, help } as const;
  return values === undefined ? flag : { ...flag, values };
}

export function pathFlag(name: string, initial: string, help: string): FlagSpec {
  return { name, kind: "string", initial, help, isPath: true };
}

export function countFlag(name: string, initial: number, help: string): FlagSpec {
  return { name, kind: "int", initial: String(initial), help };
}

/**
 * Makes it an error to repeat `flag` with another value. Use it for a flag that selects what the
 * command acts on: a user who repeats it means both values, so dropping one would be a surprise.
 */
export function singleFlag(flag: FlagSpec): FlagSpec {
  return { ...flag, isSingle: true };
}

/** A flag that takes a duration. `initial` is its default, such as "5s". */
export function durationFlag(name: string, initial: string, help: string): FlagSpec {
  return { name, kind: "duration", initial, help };
}

/**
 * A duration flag limited to Go's units. It is used for flags that etcd has too, so that a script
 * that uses them also works with etcd's tools.
 */
export function goDurationFlag(name: string, initial: string, help: string): FlagSpec {
  return { ...durationFlag(name, initial, help), hasGoUnits: true };
}

/** Every command accepts --help, and the flag parsers handle it themselves. */
export const HELP_FLAG: FlagSpec = switchFlag("help", "show this help", "h");
