/** Reads flags from the command line and from ETCD_* variables, by the same rules as etcd. */
import { FlagError, scanGoFlags, variableOf, VERBS } from "#cli";
import { ConfigError } from "./config-error.ts";
import { FLAG_BY_NAME, type Flag, FLAGS, isOwn, isRemoved } from "./flag-table.ts";
import { readValue } from "./flag-value.ts";
import { minorVersionOf } from "./versions.ts";

/** Each flag's value as text, by flag name. The text has been validated for the flag's type. */
export type Settings = Map<string, string>;

/** etcd's subcommands that Holdfast lacks, and what to do instead. */
const ETCD_VERBS: ReadonlyMap<string, string> = new Map([
  ["gateway", "use a TCP load balancer, or give the clients every member's URL"],
  ["grpc-proxy", "run etcd's own in front of Holdfast, or serve watches from a --replica"],
]);

/** Subcommand names reserved for future versions. */
const LATER_VERBS: ReadonlySet<string> = new Set(["restore"]);

export interface CommandLine {
  readonly settings: Settings;
  readonly isHelpWanted: boolean;
  /**
   * Warnings that a flag such as --backup-location was repeated, and only its last value is used.
   */
  readonly warnings: readonly string[];
}

/**
 * Parses the command line. If a flag is repeated, the last value wins, unless the flag is declared
 * with `accumulates`. Throws FlagError or ConfigError.
 */
export function readCommandLine(parts: readonly string[]): CommandLine {
  const settings: Settings = new Map();
  const overridden = new Set<string>();
  const find = (name: string) => FLAG_BY_NAME.get(name);
  const { args, isHelpWanted } = scanGoFlags(parts, find, (flag, value) => {
    if (!isValue(flag, value)) {
      const what = flag.kind === "bool" ? "boolean value" : "value";
      throw new FlagError(
        `invalid ${what} ${JSON.stringify(value)} for flag -${flag.name}: ${parseError(flag)}`,
      );
    }
    const isReplaced = !flag.accumulates && (settings.get(flag.name) || value) !== value;
    if (isReplaced && isOwn(flag) && flag.kind === "string") overridden.add(flag.name);
    addSetting(settings, flag, value);
  });
  const [rest] = args;
  if (rest !== undefined) {
    if (ETCD_VERBS.has(rest)) {
      throw new ConfigError(`'etcd ${rest}' is not available in Holdfast; ${ETCD_VERBS.get(rest)}`);
    }
    if (VERBS.has(rest)) {
      throw new ConfigError(
        `'${rest}' must be the first word: type 'holdfast ${rest}' followed by its options`,
      );
    }
    if (LATER_VERBS.has(rest)) {
      throw new ConfigError(`'holdfast ${rest}' is not available in this version`);
    }
    throw new ConfigError(`'${rest}' is not a valid flag. See 'holdfast --help'`);
  }
  const warnings = [...overridden].map(
    (name) => `--${name} takes one value but is given several; only the last one is used`,
  );
  return { settings, isHelpWanted, warnings };
}

/** Whether `text` can be a value of the flag's kind. */
export function isValue(flag: Flag, text: string): boolean {
  return readValue(flag, text) !== undefined;
}

/** Go's text for an invalid number, boolean or duration, and what to write instead. */
function parseError(flag: Flag): string {
  const expected =
    flag.kind === "duration"
      ? `a duration with a unit (ms, s, m${isOwn(flag) ? ", h or d" : " or h"})`
      : flag.kind === "bool"
        ? "true or false"
        : `a whole number${flag.kind === "uint" ? ", 0 or more" : ""}`;
  return `parse error; expected ${expected}`;
}

/** Replaces the flag's earlier value, or adds to it if the flag accumulates. */
export function addSetting(settings: Settings, flag: Flag, value: string): void {
  const before = flag.accumulates ? settings.get(flag.name) : undefined;
  settings.set(flag.name, before === undefined ? value : `${before},${value}`);
}

/**
 * Environment variables that are read elsewhere, or that etcd reads although they are not flags.
 */
const FOREIGN_VARIABLES = /^ETCD_(UNSUPPORTED_ARCH|CONFIG_FILE|VERSION)$/;

/**
 * Stray syntax in a variable's value, such as quotes. A shell would strip it when reading an
 * environment file, but Docker or systemd may leave it in the value.
 */
const LEFTOVERS: readonly (readonly [pattern: RegExp, what: string, remedy: string])[] = [
  [/\r/, "has a carriage return", "save the file that sets it with LF line ends"],
  [/^(["']).*\1$/s, "has quotes", "remove them"],
  [/[ \t]#/, "has a comment after its value", "move it to a line of its own"],
  [/^[ \t]|[ \t]$/, "begins or ends with a space", "remove it"],
];

/**
 * Adds the ETCD_* variables to `settings`. Setting an option both by flag and by variable is fatal,
 * as in etcd. Unknown variables only cause a warning, as do those of older etcd versions, since
 * unit files outlive upgrades. Throws ConfigError.
 */
export function readEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
  settings: Settings,
  warn: (message: string, variable: string) => void,
): void {
  const compat = settings.get("compat") ?? (environment[variableOf("ETCD", "compat")] || undefined);
  const minorVersion = minorVersionOf(compat);
  const known = FLAGS.filter((flag) => !isRemoved(flag, minorVersion));
  const flagByVariable = new Map(known.map((flag) => [variableOf("ETCD", flag.name), flag]));
  for (const variable of Object.keys(environment).sort()) {
    const value = environment[variable];
    if (!variable.startsWith("ETCD_") || value === undefined) continue;
    const flag = flagByVariable.get(variable);
    if (variable === "ETCD_VERSION" || flag === undefined) {
      if (variable === "ETCD_VERSION") warn("cannot set special environment variable", variable);
      else if (!FOREIGN_VARIABLES.test(variable)) {
        warn("unrecognized environment variable", variable);
      }
      continue;
    }
    if (settings.has(flag.name)) {
      throw new ConfigError(
        `conflicting environment variable "${variable}" is shadowed by corresponding ` +
          "command-line flag (either unset environment variable or disable flag)",
      );
    }
    if (value === "") continue;
    if (!isValue(flag, value)) {
      throw new ConfigError(
        `invalid value ${JSON.stringify(value)} for ${variable}: ${parseError(flag)}`,
      );
    }
    // Only warn, and use the value unchanged as etcd does: an existing data directory may really
    // have these characters in its name.
    const [, what, remedy] = LEFTOVERS.find(([pattern]) => pattern.test(value)) ?? [];
    if (what !== undefined) {
      warn(`environment variable ${what}, taken as part of the name or path; ${remedy}`, variable);
    }
    settings.set(flag.name, value);
  }
}
