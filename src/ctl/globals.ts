/**
 * The flags that every command takes, and the environment behind them: `ETCDCTL_<FLAG>` for each,
 * not both at once, and what is unknown there is told.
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
} from "../cli/index.ts";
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

/** Read by `watch` itself, and by the choice of the API. */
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
 * Adds what the environment says to what the command line said. A variable whose flag was given
 * too ends the command; a value that cannot be read is passed over, as etcdctl does.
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

/** A line of the log that comes before a command's own output. */
function note(io: CliIo, level: string, msg: string, variable: string): void {
  const line = { level, ts: new Date().toISOString(), msg, "environment-variable": variable };
  io.stderr(`${goJson(line)}\n`);
}
