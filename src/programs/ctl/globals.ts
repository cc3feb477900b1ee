/**
 * The flags that every command takes, and their `ETCDCTL_<FLAG>` environment variables. Setting
 * both is an error, and an unknown variable causes a warning.
 */
import {
  CliExit,
  CONNECTION_FLAGS,
  variableOf,
  type CliIo,
  Exit,
  type Flags,
  type FlagSpec,
  switchFlag,
  textFlag,
} from "#cli";
import { goJson } from "./print/json.ts";

export const FORMATS = ["fields", "json", "protobuf", "simple", "table"] as const;

export const GLOBAL_FLAGS: readonly FlagSpec[] = [
  ...CONNECTION_FLAGS,
  switchFlag("debug", "print the effective settings and connection events"),
  switchFlag("hex", "print keys, values and IDs in hexadecimal"),
  {
    ...textFlag("write-out", "simple", "output format: fields, json, protobuf, simple or table", [
      ...FORMATS,
      "pretty",
    ]),
    short: "w",
  },
].toSorted((a, b) => (a.name < b.name ? -1 : 1));

/** Environment variables that have no matching flag. `watch` and compat.ts read them. */
const NO_FLAGS = new Set([
  "ETCDCTL_WATCH_KEY",
  "ETCDCTL_WATCH_RANGE_END",
  "ETCDCTL_API",
  "ETCDCTL_COMPAT",
]);

export function envNameOf(flag: string): string {
  return variableOf("ETCDCTL", flag);
}

/**
 * Merges the environment into `flags`. A variable whose flag is also given is fatal. An invalid
 * value is ignored with a warning, as in etcdctl.
 */
export function readEnvironment(flags: Flags, io: CliIo, known: readonly FlagSpec[]): void {
  for (const spec of known) {
    const name = envNameOf(spec.name);
    const text = io.env[name];
    if (text === undefined || text === "") continue;
    if (flags.isGiven(spec.name)) {
      note(io, "fatal", `${SHADOWED}`, name);
      throw new CliExit(Exit.ERROR);
    }
    try {
      flags.set(spec, text);
    } catch (error) {
      note(io, "warn", `invalid value for ${name}: ${(error as Error).message}`, `${name}=${text}`);
    }
  }
  const names = new Set(known.map((spec) => envNameOf(spec.name)));
  for (const [name, text] of Object.entries(io.env)) {
    if (!name.startsWith("ETCDCTL_") || names.has(name) || NO_FLAGS.has(name)) continue;
    note(io, "warn", "unrecognized environment variable", `${name}=${text ?? ""}`);
  }
}

const SHADOWED =
  "conflicting environment variable is shadowed by corresponding command-line flag " +
  "(either unset environment variable or disable flag))";

/** Writes a JSON log line to stderr. */
function note(io: CliIo, level: string, msg: string, variable: string): void {
  const line = { level, ts: new Date().toISOString(), msg, "environment-variable": variable };
  io.stderr(`${goJson(line)}\n`);
}
