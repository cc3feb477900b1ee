/** Builds the warnings for a restore that ends before the requested state. Does no I/O. */
import { type BackupFile, type Chain, endOf } from "../location/chain.ts";
import { formatTime } from "../format/names.ts";

/**
 * A restore may end this long before the requested time without a warning. It can stop only at the
 * end of a WAL file, so this covers the default interval between WAL files.
 */
const EXPECTED_MS = 15_000;

/**
 * Returns a warning if a restore that ends with the file `reached` may lack writes made before
 * `timeMs`.
 */
export function shortfallOf(reached: BackupFile, chain: Chain, timeMs: number): string | undefined {
  const later = [...chain.snapshots, ...chain.segments]
    .filter((file) => endOf(file) >= endOf(reached))
    .sort((a, b) => a.timeMs - b.timeMs);
  // Find the latest backup with the same revision. An idle cluster keeps taking snapshots, which
  // prove that the state was still current at that time.
  const unchanged = later.findLast(({ revision }) => revision === reached.revision) ?? reached;
  if (timeMs - unchanged.timeMs <= EXPECTED_MS) return undefined;
  const state =
    `the state is that of ${formatTime(unchanged.timeMs)} (revision ${reached.revision}), ` +
    `${Math.round((timeMs - unchanged.timeMs) / 1000)} s before --to-time`;
  const next = later.find(({ revision }) => revision > reached.revision);
  if (next === undefined) return `${state}: the backups end there`;
  return (
    `${state}. The next backup is of ${formatTime(next.timeMs)} (revision ${next.revision}), and ` +
    "does not tell which of its writes came before that time"
  );
}

/**
 * Returns a warning if a backup file after `reached` is missing. A lineage file is written before
 * its backup file, so a later lineage file reveals the missing backup.
 */
export function missingEndOf(reached: BackupFile, { lineages = [] }: Chain): string | undefined {
  const later = lineages.findLast(({ index }) => index > endOf(reached));
  if (later === undefined) return undefined;
  return (
    `the backups end at revision ${reached.revision}, but ${later.path} describes a later file ` +
    "that is missing; its upload has not finished, or this copy of the backups is incomplete"
  );
}
