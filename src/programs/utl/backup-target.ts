/** The flags that select a backup location, and the revision or time to restore from it. */
import { checkLocation, type RestoreTarget } from "#backup";
import { badArgs, CliError, type Flags, type FlagSpec, pathFlag, singleFlag, textFlag } from "#cli";
import { hostDisk, systemClock } from "#host";
import { isDirectory } from "./restore-input.ts";
import { decimalFlag, readDecimal, readTime } from "./values.ts";

export const LOCATION_FLAG: FlagSpec = {
  ...singleFlag(pathFlag("from", "", "backup location: a directory or s3://BUCKET/PREFIX")),
  isRequired: true,
};

export const TARGET_FLAGS: readonly FlagSpec[] = [
  textFlag(
    "incarnation",
    "",
    "with --from: the cluster incarnation to use, as `backup list` shows it",
  ),
  decimalFlag("to-revision", "with --from: restore the state at this revision"),
  textFlag("to-time", "", 'with --from: restore the state at this time: RFC 3339, or "10m ago"'),
];

export const BACKUP_FLAGS: readonly FlagSpec[] = [
  pathFlag("from", "", "backup location to restore from, instead of a snapshot file"),
  ...TARGET_FLAGS,
];

/**
 * Throws if `location` is an invalid URL or a file. `advice` is added to the error, to say what to
 * do with a snapshot file.
 */
export async function checkBackupLocation(
  location: string,
  advice = "to check a snapshot, use `snapshot status`",
): Promise<void> {
  if (location === "") throw badArgs("--from must not be empty");
  checkLocation(location);
  if (isDirectory(location) || !(await hostDisk.exists(location))) return;
  throw new CliError(
    `--from takes a directory of scheduled backups, and ${location} is a file; ${advice}`,
  );
}

export interface BackupTarget {
  readonly location: string;
  readonly target: RestoreTarget;
}

/** Reads which backup to restore. Undefined without `--from`. Throws CliError or FlagError. */
export function readTarget(flags: Flags): BackupTarget | undefined {
  if (flags.isGiven("from")) return { location: flags.text("from"), target: readTargetIn(flags) };
  if (flags.isGiven("identity")) {
    throw badArgs("--identity needs --from; decrypt a single file with `age -d -i KEY_FILE`");
  }
  if (!TARGET_FLAGS.some(({ name }) => flags.isGiven(name))) return undefined;
  throw badArgs("--incarnation, --to-revision and --to-time need --from");
}

/** Reads which state to restore from a backup location. Throws CliError or FlagError. */
export function readTargetIn(flags: Flags): RestoreTarget {
  const hasRevision = flags.isGiven("to-revision");
  const hasTime = flags.isGiven("to-time");
  if (hasRevision && hasTime) {
    throw badArgs("give --to-revision or --to-time, not both");
  }
  return {
    ...(flags.isGiven("incarnation") ? { incarnation: flags.text("incarnation") } : {}),
    ...(hasRevision ? { revision: readDecimal(flags, "to-revision") } : {}),
    ...(hasTime ? { timeMs: readTime(flags, "to-time", systemClock.wallMs()) } : {}),
  };
}
