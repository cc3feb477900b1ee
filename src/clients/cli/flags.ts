/** The typed values of a command's flags. */
import { formatDuration, quote } from "#base";
import type { FlagSpec } from "./flag-spec.ts";
import { parseBool, parseDuration, parseGoDuration, parseInt64 } from "./go-values.ts";

/** An invalid command line. It ends the program with its usage exit code. */
export class FlagError extends Error {
  constructor(message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "FlagError";
  }
}

type FlagValue = boolean | string | bigint | number | readonly string[];

/** The values of the flags known to a command, its own and the global ones. */
export class Flags {
  readonly #values = new Map<string, FlagValue>();
  readonly #given = new Set<string>();
  readonly #specs: readonly FlagSpec[];

  constructor(specs: readonly FlagSpec[]) {
    const names = new Set<string>();
    // A command's own flag takes precedence over a global one of the same name.
    this.#specs = specs.filter(({ name }) => !names.has(name) && names.add(name));
    for (const spec of this.#specs) this.#values.set(spec.name, read(spec, spec.initial));
  }

  get specs(): readonly FlagSpec[] {
    return this.#specs;
  }

  /** Whether the flag was set on the command line or in the environment. */
  isGiven(name: string): boolean {
    return this.#given.has(name);
  }

  on(name: string): boolean {
    return this.#value(name, "bool") as boolean;
  }

  text(name: string): string {
    return this.#value(name, "string") as string;
  }

  /** The value of a 64-bit integer flag. Values beyond 2^53 are rounded. */
  count(name: string): number {
    return Number(this.#value(name, "int"));
  }

  durationMs(name: string): number {
    return this.#value(name, "duration") as number;
  }

  list(name: string): readonly string[] {
    return this.#value(name, "list") as readonly string[];
  }

  repeated(name: string): readonly string[] {
    return this.#value(name, "repeated") as readonly string[];
  }

  /**
   * Parses `text` and sets the flag to it. Throws if `text` is invalid for the flag's kind, or is a
   * second value for an `isSingle` flag.
   */
  set(spec: FlagSpec, text: string): void {
    const value = read(spec, text);
    const earlier = this.#values.get(spec.name);
    if (spec.isSingle && this.#given.has(spec.name) && value !== earlier) {
      throw new Error(`it is already set to ${quote(String(earlier))}, and takes only one value`);
    }
    const isAppended = Array.isArray(earlier) && this.#given.has(spec.name);
    this.#values.set(spec.name, isAppended ? [...earlier, ...(value as string[])] : value);
    this.#given.add(spec.name);
  }

  /** The flag's value as `--debug` prints it. */
  shown(spec: FlagSpec): string {
    const value = this.#values.get(spec.name);
    if (spec.kind === "duration") return formatDuration(value as number);
    return Array.isArray(value) ? `[${value.join(",")}]` : String(value);
  }

  #value(name: string, kind: FlagSpec["kind"]): FlagValue {
    const spec = this.#specs.find((one) => one.name === name);
    if (spec?.kind !== kind) throw new Error(`no ${kind} flag --${name}`);
    return this.#values.get(name) as FlagValue;
  }
}

function read(spec: FlagSpec, text: string): FlagValue {
  switch (spec.kind) {
    case "bool":
      return parseBool(text);
    case "int":
      return parseInt64(text, 0);
    case "duration":
      return spec.hasGoUnits ? parseGoDuration(text) : parseDuration(text);
    case "list":
      return text === "" ? [] : text.split(",").map((part) => part.trim());
    case "repeated":
      return text === "" ? [] : [text];
    case "string":
      return text;
  }
}

export interface ParsedLine {
  readonly args: readonly string[];
  /** How many of `args` came before `--`; undefined if there was no `--`. */
  readonly dashAt: number | undefined;
  readonly isHelpWanted: boolean;
}

export function invalidFlag(name: string, text: string, expected: string): FlagError {
  return new FlagError(`invalid argument "${text}" for "--${name}" flag: expected ${expected}`);
}
