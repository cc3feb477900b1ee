/** The flags of `snapshot restore` that select a state from scheduled backups. */
import type { RestoreTarget } from "#backup";
import { badArgs, type Flags, type FlagSpec, pathFlag, textFlag } from "#cli";
import { decimalFlag, readDecimal, readTime } from "./values.ts";

export const BACKUP_FLAGS: readonly FlagSpec[] = [
  pathFlag("from", "", "backup location to restore from, instead of a snapshot file"),
  textFlag("incarnation", "", "with --from: the cluster incarnation whose backups to use"),
  decimalFlag("to-revision", "with --from: restore the state at this revision"),
  textFlag("to-time", "", "with --from: restore the last state at or before this RFC 3339 time"),
];

export interface BackupTarget {
  readonly location: string;
  readonly target: RestoreTarget;
}

/** Reads which backup to restore. Undefined without `--from`. Throws CliError or FlagError. */
export function readTarget(flags: Flags): BackupTarget | undefined {
  const hasRevision = flags.isGiven("to-revision");
  const hasTime = flags.isGiven("to-time");
  const hasIncarnation = flags.isGiven("incarnation");
  if (!flags.isGiven("from")) {
    if (!hasRevision && !hasTime && !hasIncarnation) return undefined;
    throw badArgs("--incarnation, --to-revision and --to-time need --from");
  }
  if (hasRevision && hasTime) {
    throw badArgs("give --to-revision or --to-time, not both");
  }
  const target = {
    ...(hasIncarnation ? { incarnation: flags.text("incarnation") } : {}),
    ...(hasRevision ? { revision: readDecimal(flags, "to-revision") } : {}),
    ...(hasTime ? { timeMs: readTime(flags, "to-time") } : {}),
  };
  return { location: flags.text("from"), target };
}
