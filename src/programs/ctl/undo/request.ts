/** The command line of `undo`. */
import {
  BACKUP_ACCESS_FLAGS,
  badArgs,
  type Flags,
  type FlagSpec,
  pathFlag,
  switchFlag,
  textFlag,
} from "#cli";
import { keySpan, LEASE_POLICIES, type LeasePolicy, prefixSpan, type UndoRange } from "#undo";

function revisionFlag(name: string, help: string): FlagSpec {
  return { ...textFlag(name, "", help), valueName: "revision" };
}

/** The flags that are valid only together with --from. */
const FROM_FLAGS: readonly FlagSpec[] = [
  ...BACKUP_ACCESS_FLAGS,
  textFlag("incarnation", "", "with --from: the cluster incarnation whose backups to use"),
  switchFlag("allow-other-cluster", "with --from: accept another cluster's or incarnation's data"),
  switchFlag("skip-hash-check", "with --from: skip the integrity check, as in snapshot restore"),
];

export const UNDO_FLAGS: readonly FlagSpec[] = [
  revisionFlag("to-revision", "go back to this revision: the last one before the mistake"),
  textFlag("to-time", "", 'with --from: go back to the state at this time: RFC 3339, or "10m ago"'),
  pathFlag("from", "", "backup location or snapshot file, for a revision that is compacted"),
  ...FROM_FLAGS,
  revisionFlag("keep-after", "keep the writes after this revision; default the current one"),
  switchFlag("only-deleted", "restore missing keys, and change or delete nothing"),
  textFlag(
    "leased",
    "skip",
    "keys with a lease: skip them, undo those whose lease is live, " +
      "or all (without a lease if it is gone)",
    LEASE_POLICIES,
  ),
  switchFlag("exact", "undo the one key named, instead of a prefix"),
  switchFlag("all-keys", "undo the whole key space, instead of a prefix"),
  switchFlag("dry-run", "list every change, and make none"),
  switchFlag("yes", "do not ask for confirmation"),
];

export interface Request {
  readonly span: UndoRange;
  /** The command-line arguments that select these keys, for printing a follow-up `undo` command. */
  readonly selection: readonly string[];
  readonly revision: number | undefined;
  readonly keepAfter: number | undefined;
  readonly allowsOtherCluster: boolean;
  readonly isOnlyDeleted: boolean;
  readonly leased: LeasePolicy;
}

/** Parses and validates the arguments and flags of `undo`. Throws CliError. */
export function readRequest(args: readonly string[], flags: Flags): Request {
  const leased = LEASE_POLICIES.find((policy) => policy === flags.text("leased"));
  if (leased === undefined) throw badArgs(`--leased must be one of ${LEASE_POLICIES.join(", ")}`);
  const revision = readRevision(flags, "to-revision");
  if (!flags.isGiven("from")) checkWithoutFrom(flags);
  else if (flags.text("from") === "") throw badArgs("--from must not be empty");
  return {
    ...readSelection(args, flags),
    revision,
    keepAfter: readRevision(flags, "keep-after"),
    allowsOtherCluster: flags.on("allow-other-cluster"),
    isOnlyDeleted: flags.on("only-deleted"),
    leased,
  };
}

function checkWithoutFrom(flags: Flags): void {
  if (flags.isGiven("to-time")) {
    throw badArgs(
      "--to-time needs --from with scheduled backups, because the store keeps no times; without " +
        "them, find the revision with `watch --prefix --rev N -w json`, and give --to-revision",
    );
  }
  const given = FROM_FLAGS.find(({ name }) => flags.isGiven(name));
  if (given !== undefined) throw badArgs(`--${given.name} needs --from`);
  if (!flags.isGiven("to-revision")) throw badArgs("undo needs --to-revision, or --from");
}

function readSelection(args: readonly string[], flags: Flags): Pick<Request, "span" | "selection"> {
  const [prefix = ""] = args;
  if (flags.on("all-keys")) {
    if (args.length > 0 || flags.on("exact")) throw badArgs("--all-keys takes no prefix or key");
    return { span: prefixSpan(Buffer.alloc(0)), selection: ["--all-keys"] };
  }
  if (args.length > 1) throw badArgs("undo takes one prefix");
  if (prefix === "") {
    throw badArgs("undo needs a prefix that is not empty; to undo every key, give --all-keys");
  }
  const words = prefix.startsWith("-") ? ["--", prefix] : [prefix];
  return flags.on("exact")
    ? { span: keySpan(Buffer.from(prefix)), selection: ["--exact", ...words] }
    : { span: prefixSpan(Buffer.from(prefix)), selection: words };
}

function readRevision(flags: Flags, name: string): number | undefined {
  if (!flags.isGiven(name)) return undefined;
  const text = flags.text(name);
  if (/^[1-9]\d{0,15}$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
  throw badArgs(`--${name} must be a revision, 1 or higher, not "${text}"`);
}
