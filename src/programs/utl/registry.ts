/**
 * `holdfast utl`, also called etcdutl: works on snapshots, backups and the files of a stopped
 * member. Each command is loaded when it is called.
 */
import { assert } from "#base";
import {
  badArgs,
  CliError,
  type CliOutput,
  completionCommands,
  goDurationFlag,
  type Invocation,
  type Program,
  runProgram,
  textFlag,
} from "#cli";
import { etcdVersionOf, MINOR_VERSION_DEFAULT as MINOR } from "#host/etcd-version";
import { BBOLT_COMMANDS } from "./bbolt/registry.ts";
import type { UtlCommand, UtlEntry } from "./types.ts";

const FORMATS = ["fields", "json", "simple", "table"];

const version: UtlCommand = {
  usage: "",
  examples: [],
  flags: [],
  run: async ({ io }) =>
    io.stdout(`etcdutl version: ${etcdVersionOf(MINOR)}\nAPI version: 3.${MINOR}\n`),
};

const save: UtlCommand = {
  usage: "<file>",
  examples: [],
  flags: [],
  run: () => {
    const hint = "In order to download snapshot use: `etcdctl snapshot save ...`";
    throw badArgs(hint);
  },
};

const COMMANDS: readonly UtlEntry[] = [
  {
    name: "snapshot status",
    summary: "Prints the hash, revision, key count and size of a snapshot file",
    load: async () => (await import("./status-command.ts")).status,
  },
  {
    name: "snapshot restore",
    summary: "Restores a snapshot or scheduled backups to a new data directory",
    load: async () => (await import("./restore-command.ts")).restore,
  },
  { name: "snapshot save", summary: "Belongs to etcdctl", isHidden: true, load: async () => save },
  {
    name: "backup list",
    summary: "Shows which times and revisions the scheduled backups can restore",
    load: async () => (await import("./backup-list-command.ts")).backupList,
  },
  {
    name: "backup verify",
    summary: "Checks scheduled backups by restoring them into a scratch directory",
    load: async () => (await import("./backup-verify-command.ts")).backupVerify,
  },
  {
    name: "defrag",
    // etcdutl has no other command that begins with "d", so it accepts this abbreviation.
    aliases: ["d"],
    summary: "Defragments the store of a stopped member",
    load: async () => (await import("./defrag-command.ts")).defrag,
  },
  {
    name: "hashkv",
    summary: "Prints the KV history hash of a snapshot file or data directory",
    load: async () => (await import("./hashkv-command.ts")).hashKv,
  },
  {
    name: "dump",
    summary: "Lists the keys, leases, users and other tables of a snapshot, backup or member",
    load: async () => (await import("./inspect/dump-command.ts")).dump,
  },
  {
    name: "diff",
    summary: "Compares the keys of a snapshot or a stopped member with a cluster or other data",
    load: async () => (await import("./inspect/diff-command.ts")).diff,
  },
  {
    name: "migrate",
    summary: "Checks the storage version of a data directory against a target version",
    load: async () => (await import("./migrate-command.ts")).migrate,
  },
  {
    name: "rehearse",
    summary: "Tries a migration on a copy of etcd's data, and compares the result with etcd's",
    load: async () => (await import("./rehearse/command.ts")).rehearse,
  },
  {
    name: "export-to-etcd",
    summary: "Converts a stopped member's data directory so that etcd starts on it",
    load: async () => (await import("./export-command.ts")).exportToEtcd,
  },
  ...BBOLT_COMMANDS,
  { name: "version", summary: "Prints the version of etcdutl", load: async () => version },
  ...completionCommands("etcdutl"),
];

export const UTL: Program<Invocation<CliOutput>> = {
  name: "etcdutl",
  verb: "utl",
  summary: "administration tool for snapshots, backups and the data of stopped members",
  commands: COMMANDS.map(explainingFileErrors),
  globalFlags: [
    {
      ...textFlag("write-out", "simple", `output format: ${FORMATS.join(", ")}`, FORMATS),
      short: "w",
    },
    goDurationFlag("timeout", "10s", "how long to wait for the data directory's lock"),
  ],
  acceptsPrefixes: true,
  takesPaths: true,
};

/** Runs `holdfast utl` with the arguments that follow it. Resolves with the exit code. */
export function runUtl(words: readonly string[], io: CliOutput): Promise<number> {
  return runProgram(UTL, words, io);
}

/** Loads a command by name for `ctl`, which offers some of these commands too. */
export function loadUtlCommand(name: string): Promise<UtlCommand> {
  const entry = COMMANDS.find((one) => one.name === name);
  assert(entry !== undefined, "utl has the command");
  return explainingFileErrors(entry).load();
}

function explainingFileErrors(entry: UtlEntry): UtlEntry {
  const load = async (): Promise<UtlCommand> => {
    const command = await entry.load();
    const run: UtlCommand["run"] = (...call) => command.run(...call).catch(rethrowExplained);
    return { ...command, run };
  };
  return { ...entry, load };
}

/** Rethrows an error with a clearer message. A missing file gets Go's wording, as in etcdutl. */
async function rethrowExplained(error: NodeJS.ErrnoException): Promise<never> {
  const { code, syscall, path } = error;
  if (code === "ENOENT" && syscall !== "mkdir" && path !== undefined) {
    throw new CliError(`${syscall ?? "open"} ${path}: no such file or directory`);
  }
  const { explainFileError } = await import("#host");
  throw explainFileError(error);
}
